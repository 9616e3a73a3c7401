// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import static java.util.stream.Collectors.groupingBy;

import jakarta.persistence.EntityManager;
import jakarta.persistence.LockModeType;
import jakarta.persistence.criteria.CriteriaQuery;
import jakarta.persistence.criteria.Root;
import java.sql.Connection;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.hibernate.CacheMode;
import org.hibernate.Filter;
import org.hibernate.FlushMode;
import org.hibernate.Session;
import org.hibernate.SessionBuilder;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.PersistenceContext;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.persister.entity.EntityPersister;
import org.hibernate.type.ComponentType;
import org.hibernate.type.Type;

/** Entities as the database has them now. A second session reads them on the same connection, a class at a time. */
final class HibernateCopies implements AutoCloseable {
    private static final int IDS_IN_QUERY = 500;
    private static final String FETCH_GRAPH = "jakarta.persistence.fetchgraph";

    private final Session reader;

    HibernateCopies(Session session) {
        this(session.sessionWithOptions().connection());
    }

    /** Reads on another connection than the session's. */
    HibernateCopies(Session session, Connection connection) {
        this(session.sessionWithOptions().connection(connection));
    }

    private HibernateCopies(SessionBuilder options) {
        reader = options.openSession();
        reader.setCacheMode(CacheMode.IGNORE);
        reader.setHibernateFlushMode(FlushMode.MANUAL);
        reader.setFetchBatchSize(IDS_IN_QUERY);
    }

    /** Enables these filters and no others. */
    void use(Map<String, Map<String, Object>> filters) {
        var enabled = HibernateInternals.filtersOf((SessionImplementor) reader);
        for (String name : enabled.keySet()) {
            if (!filters.containsKey(name)) reader.disableFilter(name);
        }
        filters.forEach((name, arguments) -> {
            if (arguments.equals(enabled.get(name))) return;
            Filter filter = reader.enableFilter(name);
            arguments.forEach((parameter, value) -> {
                if (value instanceof Collection<?> many) filter.setParameterList(parameter, many);
                else filter.setParameter(parameter, value);
            });
        });
    }

    void read(List<HibernateEntity> entities) {
        List<HibernateEntity> readable =
                entities.stream().filter(HibernateCopies::canRead).toList();
        readable.stream().collect(groupingBy(each -> each.persister)).forEach((persister, group) -> {
            String idName = persister.getIdentifierPropertyName();
            List<Object> ids = group.stream()
                    .map(each -> idName == null ? each.object : each.id)
                    .toList();
            inParts(ids, part -> query(persister.getMappedClass(), idName, part));
        });
        readable.stream().filter(each -> of(each) == null).forEach(this::find);
    }

    /** Reads the owners of collections with the program's own query. */
    void read(List<HibernateEntity> owners, HibernateQuery query) {
        inParts(owners.stream().map(each -> each.object).toList(), part -> query.run(reader, part));
    }

    private static void inParts(List<Object> all, Consumer<List<Object>> read) {
        for (int from = 0; from < all.size(); from += IDS_IN_QUERY) {
            read.accept(all.subList(from, Math.min(from + IDS_IN_QUERY, all.size())));
        }
    }

    /** The entity must have a class of its own, and its id must refer to no other entity. */
    static boolean canRead(HibernateEntity entity) {
        EntityPersister persister = entity.persister;
        Class<?> type = persister.getMappedClass();
        if (type == null || type == Map.class || !type.getName().equals(persister.getEntityName())) return false;
        return !(persister.getIdentifierType() instanceof ComponentType id)
                || (!id.isEmbedded() && Arrays.stream(id.getSubtypes()).noneMatch(Type::isAssociationType));
    }

    /** The empty graph keeps Hibernate from loading the eager associations. An id class has no name. */
    private <T> void query(Class<T> type, String idName, List<Object> ids) {
        EntityManager entities = reader;
        CriteriaQuery<T> query = entities.getCriteriaBuilder().createQuery(type);
        Root<T> root = query.from(type);
        reader.createSelectionQuery(query.where((idName == null ? root : root.get(idName)).in(ids)))
                .setHint(FETCH_GRAPH, entities.createEntityGraph(type))
                .getResultList();
    }

    /** It finds an entity that a filter hides only from queries. */
    private void find(HibernateEntity entity) {
        find(entity, LockModeType.NONE);
    }

    /** Reads past MySQL's snapshot. The transaction must have locked the row, or this might wait. */
    void readLocked(HibernateEntity entity) {
        find(entity, LockModeType.PESSIMISTIC_READ);
    }

    private void find(HibernateEntity entity, LockModeType mode) {
        EntityManager entities = reader;
        Class<?> type = entity.persister.getMappedClass();
        entities.find(type, entity.id, mode, Map.of(FETCH_GRAPH, entities.createEntityGraph(type)));
    }

    /** Returns null if the row is deleted or hidden, or unless {@link #canRead}. */
    HibernateEntity of(HibernateEntity entity) {
        SessionImplementor session = (SessionImplementor) reader;
        PersistenceContext context = session.getPersistenceContextInternal();
        Object copy = context.getEntity(entity.key);
        EntityEntry entry = copy == null ? null : context.getEntry(copy);
        if (entry == null || entry.getPersister() != entity.persister) return null;
        return new HibernateEntity(session, copy, entry);
    }

    @Override
    public void close() {
        reader.close();
    }
}
