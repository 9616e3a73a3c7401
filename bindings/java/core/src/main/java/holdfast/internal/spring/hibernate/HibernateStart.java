// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import holdfast.HoldfastException;
import holdfast.internal.base.Libraries;
import org.hibernate.boot.Metadata;
import org.hibernate.boot.spi.BootstrapContext;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.event.service.spi.EventListenerRegistry;
import org.hibernate.event.spi.EventType;
import org.hibernate.integrator.spi.Integrator;
import org.hibernate.service.spi.SessionFactoryServiceRegistry;

/** Prepares a persistence unit, so that its sessions note the origins of collections from their first entity on. */
final class HibernateStart {
    private static final String REMOVED = "holdfast.check-versions";

    private HibernateStart() {}

    private static void prepare(SessionFactoryImplementor factory) {
        if (factory.getProperties().containsKey(REMOVED)) {
            String text = "delete the property " + REMOVED + " of JPA, because each lock now checks versions";
            throw HoldfastException.of("HF_EINVALID", text);
        }
        EventListenerRegistry listeners = factory.getEventEngine().getListenerRegistry();
        listeners.appendListeners(EventType.PRE_LOAD, event -> HibernateInternals.watch(event.getSession()));
        listeners.appendListeners(EventType.FLUSH_ENTITY, event -> HibernateInternals.watch(event.getSession()));
    }

    /** Each version of Hibernate finds this service by itself, also in a program without Spring. */
    public static final class Hook implements Integrator {
        @Override
        public void integrate(Metadata metadata, BootstrapContext context, SessionFactoryImplementor factory) {
            if (Libraries.HAS_RECENT_HIBERNATE) prepare(factory);
        }

        /** Hibernate 5 would not start without this form. */
        public void integrate(
                Metadata metadata, SessionFactoryImplementor factory, SessionFactoryServiceRegistry all) {}

        @Override
        public void disintegrate(SessionFactoryImplementor factory, SessionFactoryServiceRegistry all) {}
    }
}
