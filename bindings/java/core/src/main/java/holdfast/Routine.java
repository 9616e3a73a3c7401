// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import javax.sql.DataSource;

/**
 * A routine that a database may lack, because its schema or the account's rights are those of an earlier release. The
 * lack is remembered for a minute, so that neither the server nor the driver logs an error for each call.
 *
 * @param source stands for the account, and is null if only the connection is known
 */
record Routine(String name, DataSource source, Connection connection) {
    private static final long RECHECK = 60_000;
    private static final Map<Place, Deadline> MISSING = new ConcurrentHashMap<>();

    /** One data source may route to several databases. */
    private record Place(String routine, DataSource source, String url, String catalog) {}

    /** Call it when a schema has been upgraded. */
    static void forgetMissing() {
        MISSING.clear();
    }

    boolean wasMissing() {
        MISSING.values().removeIf(deadline -> deadline.left() <= 0);
        return !MISSING.isEmpty() && MISSING.containsKey(place());
    }

    void noteMissing() {
        MISSING.put(place(), Deadline.in(RECHECK));
    }

    /** Makes a call of this routine of MySQL, or the older call if the database lacks it. */
    <T> T callOr(Supplier<T> call, Supplier<T> older) {
        if (wasMissing()) return older.get();
        try {
            return call.get();
        } catch (HoldfastException e) {
            if (!SqlErrors.isMissingRoutine(e)) throw e;
        }
        T result = older.get();
        noteMissing();
        return result;
    }

    void runOr(Runnable call, Runnable older) {
        callOr(returningNull(call), returningNull(older));
    }

    private static Supplier<Void> returningNull(Runnable action) {
        return () -> {
            action.run();
            return null;
        };
    }

    private Place place() {
        return Database.call(
                () -> new Place(name, source, connection.getMetaData().getURL(), connection.getCatalog()));
    }
}
