// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.boot.convert.DurationUnit;

/** The properties that begin with {@code holdfast}. An unknown one keeps the application from starting. */
@ConfigurationProperties(prefix = "holdfast", ignoreUnknownFields = false)
public class HoldfastProperties {
    /**
     * URL of the store that keeps the locks, such as redis://cache:6379, or memory: in a test. The value
     * spring.data.redis stands for the application's own Redis. The default is the variable HOLDFAST_STORE, and then
     * the URL in /etc/holdfast/store. An application that needs a store and names none does not start.
     */
    private final String url;

    /**
     * Whether to connect to the store at its first use, and not at start-up. The application can then start while the
     * store is down, but a wrong URL or password does not stop it from starting.
     */
    private final boolean lazy;

    /** Whether to refuse SQLite and the store in memory, which exclude no other machine. */
    private final boolean requireShared;

    /**
     * Whether the annotations and TransactionLocker report a busy lock or a conflict as Spring's
     * CannotAcquireLockException, so that the handlers and retry loops of SELECT ... FOR UPDATE catch it.
     */
    private final boolean translateExceptions;

    /**
     * Whether to look at start-up for calls of an annotated method from its own bean, which take no lock. Turn it off
     * if it refuses a correct call. A direct call is accepted only if the caller has the same key from the same
     * parameters, the transaction, the classes of refresh and the same Once. A lambda has its caller's lock only where
     * it is known to stay on the thread, as in forEach, a sequential stream or a TransactionTemplate. A bean may always
     * call itself through an injected reference.
     */
    private final boolean checkSelfCalls;

    /**
     * Text that precedes each key of the annotations, and each name of ShedLock and Spring Integration, such as shop/.
     * It keeps applications that share a store apart.
     */
    private final String prefix;

    /** Lease that is renewed while a lock is held. The locks of a machine that dies are free after this time. */
    private final Duration watchdog;

    /** How long the store waits at shutdown, after the schedulers have stopped, for work that still holds a lock. */
    private final Duration shutdownTimeout;

    private final Guards guards;

    HoldfastProperties(
            String url,
            boolean lazy,
            boolean requireShared,
            boolean translateExceptions,
            @DefaultValue("true") boolean checkSelfCalls,
            @DefaultValue("") String prefix,
            @DefaultValue("30s") Duration watchdog,
            @DefaultValue("10s") Duration shutdownTimeout,
            @DefaultValue Guards guards) {
        this.url = url;
        this.lazy = lazy;
        this.requireShared = requireShared;
        this.translateExceptions = translateExceptions;
        this.checkSelfCalls = checkSelfCalls;
        this.prefix = prefix;
        this.watchdog = watchdog;
        this.shutdownTimeout = shutdownTimeout;
        this.guards = guards;
    }

    /** {@return the URL of the store, or null for the machine's store} */
    public String getUrl() {
        return url;
    }

    /** {@return whether the store connects at its first use, and not at start-up} */
    public boolean isLazy() {
        return lazy;
    }

    /** {@return whether a store that excludes no other machine is refused} */
    public boolean isRequireShared() {
        return requireShared;
    }

    /** {@return whether a busy lock or a conflict is reported as Spring's exception} */
    public boolean isTranslateExceptions() {
        return translateExceptions;
    }

    /** {@return whether the starter looks for calls of an annotated method from its own bean} */
    public boolean isCheckSelfCalls() {
        return checkSelfCalls;
    }

    /** {@return the text that precedes the keys of the annotations and the names of the adapters} */
    public String getPrefix() {
        return prefix;
    }

    /** {@return the lease that is renewed while a lock is held} */
    public Duration getWatchdog() {
        return watchdog;
    }

    /** {@return how long the store waits at shutdown for work that still holds a lock} */
    public Duration getShutdownTimeout() {
        return shutdownTimeout;
    }

    /** {@return the properties that begin with {@code holdfast.guards}} */
    public Guards getGuards() {
        return guards;
    }

    /** The guards' schema, in each database that an annotation or the bean of transactions uses. */
    public static class Guards {
        /**
         * Whether the transactions under a lock send guards. Turn it off only if the database can have no stored
         * routines. A lock then still lasts until the commit, but nothing refuses a holder that freezes just before it.
         */
        private final boolean enabled;

        /**
         * Whether to create or upgrade the guards' tables and routines at start-up. The account needs the right to
         * create them.
         */
        private final boolean install;

        /**
         * How long the holder of a transaction lock must be silent before a waiter ends its transaction, such as 30s.
         * That also ends a healthy holder. It replaces the 5 seconds that apply to the holder of a store's lock, and
         * zero restores the defaults. It is stored in the database at start-up, for all clients. By default, the
         * database keeps its setting.
         */
        private final Duration takeOver;

        /**
         * Keys of a routing data source whose databases are installed and checked, or * for all. By default, only the
         * database that it chooses without a tenant.
         */
        private final List<String> targets;

        Guards(
                @DefaultValue("true") boolean enabled,
                boolean install,
                @DurationUnit(ChronoUnit.SECONDS) Duration takeOver,
                @DefaultValue List<String> targets) {
            this.enabled = enabled;
            this.install = install;
            this.takeOver = takeOver;
            this.targets = targets;
        }

        /** {@return whether the transactions under a lock send guards} */
        public boolean isEnabled() {
            return enabled;
        }

        /** {@return the keys of a routing data source whose databases are installed and checked} */
        public List<String> getTargets() {
            return targets;
        }

        /** {@return whether the guards' schema is installed at start-up} */
        public boolean isInstall() {
            return install;
        }

        /** {@return the silence after which the next holder ends a transaction, or null to keep the setting} */
        public Duration getTakeOver() {
            return takeOver;
        }
    }
}
