// SPDX-License-Identifier: MIT
package holdfast.spring;

/** What the starter says and refuses under {@code holdfast.guards.enabled=false}. */
final class WithoutGuards {
    private static final String SETTING = "holdfast.guards.enabled=false";

    static final String WARNING = "With " + SETTING + ", a lock lasts until the commit, but the database checks "
            + "nothing. A holder that freezes just before its commit, or whose lock the store forgets, can overwrite "
            + "the next holder's work. There is no take-over, no protected table, no transaction lock, and no mark "
            + "of @Once that commits with its work";
    static final String NO_SCHEMA = SETTING + " contradicts holdfast.guards.install and holdfast.guards.take-over; "
            + "remove those two, or turn the guards on";
    static final String NO_TRANSACTION_LOCK =
            "a transaction lock needs the routines that " + SETTING + " gives up; " + "use @Locked with @Transactional";

    private WithoutGuards() {}

    /** Throws IllegalArgumentException if a transactional method needs the guards' routines. */
    static void requirePossible(Settings settings) {
        if (settings.hasTransactionLock()) throw new IllegalArgumentException(NO_TRANSACTION_LOCK);
        if (!settings.isOnce()) return;
        throw new IllegalArgumentException("with " + SETTING + ", no mark can commit with its transaction; use "
                + "@Locked and check a row of your own, or move @Once to a caller without @Transactional, whose "
                + "work a crash can repeat");
    }
}
