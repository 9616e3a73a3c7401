// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.spring.hibernate.HibernateStart;
import jakarta.persistence.EntityManagerFactory;

/**
 * Lets Hibernate's sessions note how they have loaded their entities, which a lock must know to reload them. The Spring
 * Boot starter does that by itself. Without it, a lock that meets an earlier entity fails with {@code HF_ETRANSACTION}.
 */
public final class SpringEntities {
    private SpringEntities() {}

    /**
     * Prepares a factory, before its first session is opened. A second call does nothing.
     *
     * @param factory a factory of Hibernate 6.6 or later, whose sessions are open during locks
     */
    public static void install(EntityManagerFactory factory) {
        HibernateStart.install(factory);
    }
}
