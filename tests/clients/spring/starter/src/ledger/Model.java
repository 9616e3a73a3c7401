// SPDX-License-Identifier: MIT
package ledger;

import jakarta.persistence.AttributeConverter;
import jakarta.persistence.CascadeType;
import jakarta.persistence.Convert;
import jakarta.persistence.ElementCollection;
import jakarta.persistence.Embeddable;
import jakarta.persistence.Embedded;
import jakarta.persistence.Entity;
import jakarta.persistence.FetchType;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import jakarta.persistence.Inheritance;
import jakarta.persistence.InheritanceType;
import jakarta.persistence.JoinColumn;
import jakarta.persistence.ManyToOne;
import jakarta.persistence.MappedSuperclass;
import jakarta.persistence.OneToMany;
import jakarta.persistence.Version;
import java.util.List;
import java.util.Set;

/** The entities. A lock is for an {@link Account}, and the others are only around. */
public final class Model {
    private Model() {}

    /** Its methods also work on a proxy. */
    @MappedSuperclass
    public abstract static class Item {
        @Id long id;
        int amount;

        public int amount() {
            return amount;
        }

        public void add(int more) {
            amount += more;
        }

        public abstract List<Part> parts();

        /** Returns a part that can be added to the list. */
        public Part newPart() {
            Part part = new Part();
            part.amount = 100;
            return part;
        }
    }

    public interface Account {}

    @Entity(name = "Part")
    public static class Part {
        @Id @GeneratedValue(strategy = GenerationType.IDENTITY) Long id;
        int amount;
        @ManyToOne(fetch = FetchType.LAZY) @JoinColumn(name = "wallet") Wallet wallet;
        @ManyToOne @JoinColumn(name = "cart") Cart cart;

        public int amount() {
            return amount;
        }
    }

    @Entity(name = "Wallet")
    public static class Wallet extends Item implements Account {
        @OneToMany(cascade = CascadeType.ALL, orphanRemoval = true, mappedBy = "wallet") List<Part> parts;

        @Override
        public Part newPart() {
            Part part = super.newPart();
            part.wallet = this;
            return part;
        }

        @Override
        public List<Part> parts() {
            return parts;
        }
    }

    @Entity(name = "Deposit")
    @Inheritance(strategy = InheritanceType.JOINED)
    public static class Deposit extends Item implements Account {
        @Version long version;
        @OneToMany(cascade = CascadeType.PERSIST) @JoinColumn(name = "deposit") List<Part> parts;

        @Override
        public List<Part> parts() {
            return parts;
        }
    }

    @Entity(name = "Savings")
    public static class Savings extends Deposit {
        int rate;
    }

    @Entity(name = "Purchase")
    public static class Purchase extends Item {
        @Version long version;
        @OneToMany(cascade = CascadeType.ALL, orphanRemoval = true) @JoinColumn(name = "purchase") List<Part> parts;

        @Override
        public List<Part> parts() {
            return parts;
        }
    }

    /** Loading it loads a purchase too, and Hibernate 7 reloads that purchase with it. */
    @Entity(name = "Cart")
    public static class Cart extends Item {
        @ManyToOne(cascade = CascadeType.ALL) Purchase purchase;
        @OneToMany(cascade = CascadeType.ALL, orphanRemoval = true, mappedBy = "cart") List<Part> parts;

        @Override
        public Part newPart() {
            Part part = super.newPart();
            part.cart = this;
            return part;
        }

        @Override
        public List<Part> parts() {
            return parts;
        }
    }

    @Entity(name = "Customer")
    public static class Customer extends Item {
        @Convert(converter = AsText.class) Settings settings;
        @Embedded Notes notes;
        @OneToMany(cascade = CascadeType.PERSIST) @JoinColumn(name = "customer") List<Part> parts;

        @Override
        public List<Part> parts() {
            return parts;
        }
    }

    @Embeddable
    public static class Notes {
        String title;
        @ElementCollection Set<String> tags;
    }

    /** It has no equals(). */
    public static class Settings {
        String language;
    }

    public static class AsText implements AttributeConverter<Settings, String> {
        @Override
        public String convertToDatabaseColumn(Settings settings) {
            return settings.language;
        }

        @Override
        public Settings convertToEntityAttribute(String text) {
            Settings settings = new Settings();
            settings.language = text;
            return settings;
        }
    }
}
