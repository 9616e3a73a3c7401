// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Jdbc;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.env.Environment;
import org.springframework.dao.CannotAcquireLockException;

/** With {@code holdfast.translate-exceptions}, it reports a conflict as Spring reports one of SELECT ... FOR UPDATE. */
record Translation(boolean isOn) {
    @SuppressWarnings("serial")
    private static final class Translated extends CannotAcquireLockException {
        Translated(HoldfastException original) {
            super(original.getMessage(), original);
        }
    }

    /** The post-processors need the setting before the bean of the properties can exist. */
    static Translation of(Environment environment) {
        Binder properties = Binder.get(environment);
        return new Translation(
                properties.bind("holdfast.translate-exceptions", Boolean.class).orElse(false));
    }

    /** Runs a whole call of the application. */
    <T, E extends Exception> T around(Jdbc.LockedWork<T, E> call) throws E {
        try {
            return call.run();
        } catch (HoldfastException.Busy | HoldfastException.Retry e) {
            throw of(e);
        }
    }

    RuntimeException of(HoldfastException conflict) {
        return isOn ? new Translated(conflict) : conflict;
    }

    /** Runs the work of a call, whose retries and metrics must see the original error of an inner call. */
    static <T, E extends Exception> T undoneIn(Jdbc.LockedWork<T, E> work) throws E {
        try {
            return work.run();
        } catch (Translated e) {
            throw (HoldfastException) e.getCause();
        }
    }
}
