// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.HoldfastException;
import holdfast.internal.base.Libraries;
import jakarta.persistence.EntityManagerFactory;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import org.hibernate.boot.Metadata;
import org.hibernate.boot.spi.BootstrapContext;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.event.service.spi.EventListenerRegistry;
import org.hibernate.event.spi.EventEngine;
import org.hibernate.event.spi.EventType;
import org.hibernate.integrator.spi.Integrator;
import org.hibernate.service.spi.SessionFactoryServiceRegistry;

/** Prepares a persistence unit, so that its sessions note how they have loaded their entities and collections. */
public final class HibernateStart {
    private static final Set<EventEngine> PREPARED =
            Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    private HibernateStart() {}

    /** A lock refuses an older Hibernate anyway. */
    public static void install(EntityManagerFactory factory) {
        if (Libraries.HAS_RECENT_HIBERNATE) prepare(factory.unwrap(SessionFactoryImplementor.class));
    }

    private static void prepare(SessionFactoryImplementor factory) {
        if (!PREPARED.add(factory.getEventEngine())) return;
        EventListenerRegistry listeners = factory.getEventEngine().getListenerRegistry();
        listeners.appendListeners(EventType.PRE_LOAD, event -> HibernateInternals.watch(event.getSession()));
        listeners.appendListeners(EventType.POST_LOAD, HibernateInternals::afterLoad);
        listeners.appendListeners(EventType.FLUSH_ENTITY, HibernateInternals::afterFlush);
    }

    static void requirePrepared(SessionFactoryImplementor factory) {
        if (PREPARED.contains(factory.getEventEngine())) return;
        String text = "this session has entities from before the lock, and Holdfast cannot tell how they were loaded; "
                + "call SpringEntities.install(entityManagerFactory) at start-up, or give the call lockOnly";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }

    /** The starter's jar declares this service, which each version of Hibernate finds by itself. */
    public static final class Hook implements Integrator {
        @Override
        public void integrate(Metadata metadata, BootstrapContext context, SessionFactoryImplementor factory) {
            if (Libraries.HAS_RECENT_HIBERNATE) prepare(factory);
        }

        @Override
        public void disintegrate(SessionFactoryImplementor factory, SessionFactoryServiceRegistry all) {}
    }
}
