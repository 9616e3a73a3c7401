// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import holdfast.HoldfastException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/**
 * A savepoint in the application's transaction. It is sent as SQL, which also works in a transaction that was begun
 * by SQL, where JDBC refuses savepoints. Druid's wall filter, and ShardingSphere on MySQL, admit only those of JDBC.
 */
public final class Savepoint {
    private static final AtomicLong COUNT = new AtomicLong();

    private final Database database;
    private final String name = "holdfast_" + COUNT.incrementAndGet();
    private final java.sql.Savepoint ofJdbc;

    Savepoint(Database database) {
        this.database = database;
        if (needsJdbc(database)) {
            ofJdbc = Database.call(() -> database.connection.setSavepoint(name));
        } else {
            ofJdbc = null;
            database.send("SAVEPOINT " + name);
        }
    }

    /** Returns null if MariaDB refuses savepoints, as it does once the transaction has read an Aria table. */
    public static Savepoint ifPossible(Database database) {
        try {
            return new Savepoint(database);
        } catch (HoldfastException e) {
            if (SqlErrors.isRefusal(e, "1178")) return null;
            throw e;
        }
    }

    /** Sends a statement to PostgreSQL so that its error leaves the transaction intact. */
    public static void around(Database database, String statement, Consumer<String> sender) {
        if (!needsJdbc(database)) {
            inOneTrip(database, statement, sender);
            return;
        }
        Savepoint savepoint = new Savepoint(database);
        try {
            sender.accept(statement);
            savepoint.release();
        } catch (HoldfastException e) {
            savepoint.undo(e);
            throw e;
        }
    }

    private static void inOneTrip(Database database, String statement, Consumer<String> sender) {
        try {
            sender.accept("SAVEPOINT holdfast_guard; " + statement + "; RELEASE holdfast_guard");
        } catch (HoldfastException refusal) {
            try {
                database.send("ROLLBACK TO SAVEPOINT holdfast_guard; RELEASE holdfast_guard");
            } catch (HoldfastException e) {
                refusal.addSuppressed(e); // the transaction has ended already
            }
            throw refusal;
        }
    }

    private static boolean needsJdbc(Database database) {
        boolean refusesSql = database.isBehindDruid() || (database.isMysql && Shards.wraps(database.connection));
        return refusesSql && !database.isAutoCommit();
    }

    public void release() {
        if (ofJdbc == null) {
            database.send("RELEASE SAVEPOINT " + name);
        } else {
            Database.perform(() -> database.connection.releaseSavepoint(ofJdbc));
        }
    }

    public void rollBack() {
        if (ofJdbc == null) {
            database.send("ROLLBACK TO SAVEPOINT " + name);
        } else {
            Database.perform(() -> database.connection.rollback(ofJdbc));
        }
    }

    /** Rolls back after this error. Returns false if the savepoint is gone, because the transaction has ended. */
    public boolean undo(Throwable reason) {
        try {
            rollBack();
            release();
            return true;
        } catch (HoldfastException e) {
            reason.addSuppressed(e);
            return false;
        }
    }
}
