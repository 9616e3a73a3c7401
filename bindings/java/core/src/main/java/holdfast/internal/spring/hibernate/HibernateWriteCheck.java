// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import jakarta.persistence.OptimisticLockException;
import java.util.function.BooleanSupplier;
import org.hibernate.SessionEventListener;

/** Fails each flush of a session once the program has written an entity whose row a rival has changed or deleted. */
record HibernateWriteCheck(HibernateEntity entity, BooleanSupplier isWritten, String problem)
        implements SessionEventListener {
    @Override
    public void flushStart() {
        if (!entity.isManaged() || !isWritten.getAsBoolean()) return;
        throw new OptimisticLockException(entity + " was loaded before a lock, and " + problem);
    }

    @Override
    public void partialFlushStart() {
        flushStart();
    }
}
