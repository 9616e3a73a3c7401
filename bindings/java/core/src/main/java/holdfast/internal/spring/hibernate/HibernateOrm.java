// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.internal.base.Libraries;
import holdfast.internal.spring.sessions.EntitySession;
import holdfast.internal.spring.sessions.Orm;
import holdfast.internal.spring.thread.SpringThread;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.MappedSuperclass;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.hibernate.engine.spi.SessionImplementor;
import org.springframework.orm.jpa.EntityManagerHolder;

/** The sessions of Hibernate 6.6 or later that Spring has bound to the calling thread. */
public final class HibernateOrm implements Orm {
    @Override
    public List<EntitySession> sessions() {
        return List.copyOf(bound());
    }

    @Override
    public void afterBegin() {
        HibernateNesting.afterBegin();
    }

    @Override
    public boolean mayHaveRead() {
        return bound().stream().anyMatch(HibernateSession::hasEntities);
    }

    @Override
    public List<?> unsentWrites() {
        return bound().stream().flatMap(each -> each.changes().stream()).toList();
    }

    @Override
    public BooleanSupplier watchUnsentWrites() {
        Map<HibernateSession, HibernateUnsent> earlier = new HashMap<>();
        bound().forEach(each -> earlier.put(each, new HibernateUnsent(each.session())));
        return () -> bound().stream()
                .anyMatch(each -> earlier.containsKey(each)
                        ? earlier.get(each).mayHaveGrown()
                        : each.session().isDirty());
    }

    @Override
    public void clearCaches() {
        if (Libraries.HAS_STATELESS) StatelessBypass.afterLock();
    }

    @Override
    public void requireCacheBypass() {
        if (Libraries.HAS_STATELESS) StatelessBypass.require();
    }

    @Override
    public Object withCacheBypass(Object bean) {
        return Libraries.HAS_STATELESS ? StatelessBypass.around(bean) : bean;
    }

    /** Without a session, nothing tells whether some entity implements an interface or is mapped in XML. */
    @Override
    public boolean mayMap(Class<?> type) {
        if (type.isAnnotationPresent(Entity.class) || type.isAnnotationPresent(MappedSuperclass.class)) return true;
        List<HibernateSession> sessions = bound();
        return sessions.isEmpty() || sessions.stream().anyMatch(each -> each.maps(type));
    }

    @Override
    public boolean hasOtherProvider() {
        return !delegates().allMatch(SessionImplementor.class::isInstance);
    }

    static List<HibernateSession> bound() {
        return delegates()
                .filter(SessionImplementor.class::isInstance)
                .map(each -> new HibernateSession((SessionImplementor) each))
                .toList();
    }

    private static Stream<Object> delegates() {
        return SpringThread.resources(EntityManagerHolder.class).stream()
                .mapMulti(HibernateOrm::addManager)
                .map(EntityManager::getDelegate);
    }

    private static void addManager(EntityManagerHolder holder, Consumer<EntityManager> managers) {
        EntityManager manager;
        try {
            manager = holder.getEntityManager();
        } catch (IllegalStateException e) {
            return; // the holder has only a stateless session, which it tells in no other way
        }
        managers.accept(manager);
    }
}
