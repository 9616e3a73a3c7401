// SPDX-License-Identifier: MIT
import holdfast.Store;
import holdfast.Transactions;
import java.sql.SQLException;
import java.util.concurrent.Callable;
import javax.sql.DataSource;

/** One way to use a database from Java. */
interface Library {
    static Library open(String name, Server server) throws Exception {
        return switch (name) {
            case "datasource" -> new PlainJdbc(Pools.hikari(server));
            case "spring-jdbc" -> new SpringJdbc(Pools.hikari(server));
            case "mybatis" -> new SpringMyBatis(Pools.hikari(server));
            case "jpa" -> new SpringJpa(Pools.hikari(server), false);
            case "jpa-in-view" -> new SpringJpa(Pools.hikari(server), true);
            case "druid" -> new SpringMyBatis(Pools.druid(server));
            default -> throw new IllegalArgumentException("unknown library: " + name);
        };
    }

    DataSource pool();

    /** Unless the statement is null, these transactions send it between Holdfast's close and the commit. */
    Transactions<?> transactions(Store store, String lateStatement);

    /** Runs one command as a web request would. */
    default <T> T inRequest(Callable<T> request) throws Exception {
        return request.call();
    }

    /** Runs the body while a transaction of the library is open. */
    <T> T inTransaction(Callable<T> body) throws Exception;

    /** Reads accounts outside a transaction. */
    void peek(Call call) throws SQLException;

    /** Makes the call in the library's own transaction, with guard or join, and onceIn. */
    String joined(Store store, Call call) throws Exception;

    /** Runs the work in the library's own transaction, without Holdfast. */
    String unguarded(Call call) throws Exception;
}
