// SPDX-License-Identifier: MIT
package ledger;

import jakarta.persistence.Cacheable;
import jakarta.persistence.CascadeType;
import jakarta.persistence.Column;
import jakarta.persistence.ElementCollection;
import jakarta.persistence.Embeddable;
import jakarta.persistence.Embedded;
import jakarta.persistence.EmbeddedId;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.IdClass;
import jakarta.persistence.JoinColumn;
import jakarta.persistence.ManyToOne;
import jakarta.persistence.OneToMany;
import jakarta.persistence.OneToOne;
import jakarta.persistence.OrderBy;
import jakarta.persistence.Version;
import java.io.Serializable;
import java.math.BigDecimal;
import java.sql.Blob;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.hibernate.annotations.Cache;
import org.hibernate.annotations.CacheConcurrencyStrategy;
import org.hibernate.annotations.ColumnDefault;
import org.hibernate.annotations.DynamicInsert;
import org.hibernate.annotations.DynamicUpdate;
import org.hibernate.annotations.Filter;
import org.hibernate.annotations.FilterDef;
import org.hibernate.annotations.Formula;
import org.hibernate.annotations.OptimisticLockType;
import org.hibernate.annotations.OptimisticLocking;
import org.hibernate.annotations.ParamDef;
import org.hibernate.annotations.SQLRestriction;
import org.hibernate.boot.spi.SessionFactoryOptions;
import org.hibernate.cache.cfg.spi.DomainDataRegionBuildingContext;
import org.hibernate.cache.cfg.spi.DomainDataRegionConfig;
import org.hibernate.cache.spi.support.DomainDataStorageAccess;
import org.hibernate.cache.spi.support.RegionFactoryTemplate;
import org.hibernate.cache.spi.support.StorageAccess;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.engine.spi.SharedSessionContractImplementor;

/** Entities with the mappings that the generated programs lack, and a second-level cache in memory. */
public final class Rarities {
    private Rarities() {}

    @Entity(name = "Loan")
    @FilterDef(name = "below", parameters = @ParamDef(name = "most", type = Integer.class))
    public static class Loan {
        @Id long id;
        @Column(updatable = false) int paid;
        @OneToOne(mappedBy = "loan") Payout payout;
        @OneToMany @JoinColumn(name = "loan") @Filter(name = "below", condition = "amount < :most")
        List<Model.Part> parts;
    }

    /** Nothing tells whether its cover has changed. */
    @Entity(name = "Album")
    public static class Album {
        @Id long id;
        Blob cover;
        @OneToMany @JoinColumn(name = "album") List<Model.Part> parts;
    }

    /** The database rounds some of its values, and computes others. */
    @Entity(name = "Shipment")
    @DynamicInsert
    public static class Shipment {
        @Id long id;
        int amount;
        Instant touched;
        BigDecimal fee;
        @ColumnDefault("7") Integer priority;
        @Column(insertable = false) @ColumnDefault("7") Integer zone;
        @Formula("(SELECT COUNT(*) FROM part p WHERE p.shipment = id)") int size;
        @Embedded Address address;
        @OneToMany @JoinColumn(name = "shipment") List<Model.Part> parts;
        @ElementCollection List<Address> stops;
    }

    @Embeddable
    public static class Address {
        String city;
        BigDecimal toll;
    }

    @Entity(name = "Coupon")
    @SQLRestriction("gone = false")
    public static class Coupon {
        @Id long id;
        int amount;
        boolean gone;
    }

    /** Only SQL can hide its row. */
    @Entity(name = "Voucher")
    @SQLRestriction("closed IS NULL")
    @DynamicUpdate
    @OptimisticLocking(type = OptimisticLockType.DIRTY)
    public static class Voucher {
        @Id long id;
        int amount;
        @Column(insertable = false, updatable = false) Integer closed;
    }

    @Entity(name = "Auction")
    public static class Auction {
        @Id long id;
        @OneToMany(mappedBy = "auction", cascade = CascadeType.ALL) @OrderBy("amount DESC") List<Bid> bids;
    }

    @Entity(name = "Bid")
    public static class Bid {
        @Id long id;
        int amount;
        @ManyToOne Auction auction;
        @ElementCollection List<String> notes;
        @ElementCollection Set<String> marks;
    }

    @Entity(name = "Payout")
    public static class Payout {
        @Id long id;
        @OneToOne Loan loan;
    }

    @Embeddable
    public record Place(long shelf, long slot) {}

    @Entity(name = "Stock")
    public static class Stock {
        @EmbeddedId Place place;
        int units;
        byte[] photo;
    }

    @SuppressWarnings("serial")
    public static class SeatId implements Serializable {
        long hall;
        long seat;

        @Override
        public boolean equals(Object other) {
            return other instanceof SeatId id && id.hall == hall && id.seat == seat;
        }

        @Override
        public int hashCode() {
            return Objects.hash(hall, seat);
        }
    }

    @Entity(name = "Seat")
    @IdClass(SeatId.class)
    public static class Seat {
        @Id long hall;
        @Id long seat;
        int price;
        @Version long version;
    }

    @Entity(name = "Tariff")
    @Cacheable
    @Cache(usage = CacheConcurrencyStrategy.NONSTRICT_READ_WRITE)
    public static class Tariff {
        @Id long id;
        int price;
        @Version long version;
    }

    @SuppressWarnings("serial")
    public static class Regions extends RegionFactoryTemplate {
        @Override
        protected DomainDataStorageAccess createDomainDataStorageAccess(
                DomainDataRegionConfig config, DomainDataRegionBuildingContext context) {
            return new Region(new ConcurrentHashMap<>());
        }

        @Override
        protected StorageAccess createQueryResultsRegionStorageAccess(String name, SessionFactoryImplementor factory) {
            return new Region(new ConcurrentHashMap<>());
        }

        @Override
        protected StorageAccess createTimestampsRegionStorageAccess(String name, SessionFactoryImplementor factory) {
            return new Region(new ConcurrentHashMap<>());
        }

        @Override
        protected void prepareForUse(SessionFactoryOptions options, Map<String, Object> values) {}

        @Override
        protected void releaseFromUse() {}
    }

    private record Region(Map<Object, Object> map) implements DomainDataStorageAccess {
        @Override
        public Object getFromCache(Object key, SharedSessionContractImplementor session) {
            return map.get(key);
        }

        @Override
        public void putIntoCache(Object key, Object value, SharedSessionContractImplementor session) {
            map.put(key, value);
        }

        @Override
        public boolean contains(Object key) {
            return map.containsKey(key);
        }

        @Override
        public void evictData() {
            map.clear();
        }

        @Override
        public void evictData(Object key) {
            map.remove(key);
        }

        @Override
        public void release() {}
    }
}
