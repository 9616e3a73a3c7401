// SPDX-License-Identifier: MIT
package holdfast;

import static java.util.stream.Collectors.groupingBy;

import jakarta.persistence.EntityManager;
import jakarta.persistence.criteria.CriteriaQuery;
import jakarta.persistence.criteria.Root;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.hibernate.CacheMode;
import org.hibernate.FlushMode;
import org.hibernate.Session;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.PersistenceContext;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.persister.entity.EntityPersister;
import org.hibernate.type.ComponentType;
import org.hibernate.type.Type;
import org.springframework.util.ClassUtils;

/** Entities as the database has them now. A second session reads them on the same connection, a class at a time. */
final class HibernateCopies implements AutoCloseable {
    private static final int IDS_IN_QUERY = 500;
    private static final String FETCH_GRAPH = "jakarta.persistence.fetchgraph";
    /** Hibernate 6.3 or later. */
    private static final boolean HAS_BATCH_SIZE = ClassUtils.hasMethod(Session.class, "setFetchBatchSize", int.class);

    private final Session reader;

    HibernateCopies(Session session) {
        reader = session.sessionWithOptions().connection().openSession();
        reader.setCacheMode(CacheMode.IGNORE);
        reader.setHibernateFlushMode(FlushMode.MANUAL);
        if (HAS_BATCH_SIZE) reader.setFetchBatchSize(64);
    }

    void read(List<HibernateEntity> entities) {
        List<HibernateEntity> readable =
                entities.stream().filter(HibernateCopies::canRead).toList();
        readable.stream().collect(groupingBy(each -> each.persister)).forEach((persister, group) -> {
            if (persister.getIdentifierPropertyName() == null) return;
            List<Object> ids = group.stream().map(each -> each.id).toList();
            for (int from = 0; from < ids.size(); from += IDS_IN_QUERY) {
                List<Object> part = ids.subList(from, Math.min(from + IDS_IN_QUERY, ids.size()));
                query(persister.getMappedClass(), persister.getIdentifierPropertyName(), part);
            }
        });
        readable.stream().filter(each -> of(each) == null).forEach(this::find);
    }

    /** The entity must have a class of its own, and its id must refer to no other entity. */
    static boolean canRead(HibernateEntity entity) {
        EntityPersister persister = entity.persister;
        Class<?> type = persister.getMappedClass();
        if (type == null || type == Map.class || !type.getName().equals(persister.getEntityName())) return false;
        return !(persister.getIdentifierType() instanceof ComponentType id)
                || (!id.isEmbedded() && Arrays.stream(id.getSubtypes()).noneMatch(Type::isAssociationType));
    }

    /** The empty graph keeps Hibernate from loading the eager associations. */
    private <T> void query(Class<T> type, String idName, List<Object> ids) {
        EntityManager entities = reader;
        CriteriaQuery<T> query = entities.getCriteriaBuilder().createQuery(type);
        Root<T> root = query.from(type);
        entities.createQuery(query.where(root.get(idName).in(ids)))
                .setHint(FETCH_GRAPH, entities.createEntityGraph(type))
                .getResultList();
    }

    /** It finds what the query does not: an entity with an id class, or one that a filter hides only from queries. */
    private void find(HibernateEntity entity) {
        EntityManager entities = reader;
        Class<?> type = entity.persister.getMappedClass();
        entities.find(type, entity.id, Map.of(FETCH_GRAPH, entities.createEntityGraph(type)));
    }

    /** Returns null if the row is deleted or hidden, or unless {@link #canRead}. */
    HibernateEntity of(HibernateEntity entity) {
        SessionImplementor session = (SessionImplementor) reader;
        PersistenceContext context = session.getPersistenceContextInternal();
        Object copy = context.getEntity(entity.entry().getEntityKey());
        EntityEntry entry = copy == null ? null : context.getEntry(copy);
        if (entry == null || entry.getPersister() != entity.persister) return null;
        return new HibernateEntity(session, copy, entry);
    }

    @Override
    public void close() {
        reader.close();
    }
}
