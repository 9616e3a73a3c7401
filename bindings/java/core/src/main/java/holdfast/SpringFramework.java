// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import javax.sql.DataSource;

/** Answers the general classes in a program that has spring-tx. It asks the other libraries that the program has. */
final class SpringFramework implements Framework {
    @Override
    public Managed transaction() {
        return SpringThread.current();
    }

    @Override
    public Managed transactionOf(Connection connection) {
        return SpringThread.commits(connection) ? SpringThread.current() : null;
    }

    @Override
    public LockedRows rowsOf(Connection connection) {
        return Libraries.HAS_SPRING_JDBC ? SpringRows.of(connection) : null;
    }

    @Override
    public void requireNoTransaction(String call) {
        if (!SpringThread.hasTransaction()) return;
        String text = call + " cannot run inside a transaction of Spring, or in its afterCommit(); "
                + "call it outside @Transactional, or use SpringGuards";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }

    @Override
    public void beforeOnce(String key) {
        SpringSeata.checkMark(key);
    }

    @Override
    public void forgetReads(Refresh refresh) {
        if (SpringThread.hasTransaction()) Sessions.refresh(refresh);
    }

    @Override
    public boolean occupiesConnection() {
        return Libraries.HAS_SPRING_JDBC && SpringConnections.occupiesAny();
    }

    @Override
    public DataSource targetOf(DataSource source) {
        return Libraries.HAS_SPRING_JDBC ? Routers.currentTarget(source) : source;
    }

    @Override
    public DataSource poolOf(DataSource source) {
        return Libraries.HAS_SPRING_JDBC ? Routers.currentPool(source) : source;
    }

    @Override
    public boolean isPlainProxy(String className) {
        return className.equals(
                "org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy$LazyConnectionInvocationHandler");
    }

    @Override
    public String adviceWithoutGuards() {
        return "; where guards are impossible, the starter's holdfast.guards.enabled=false "
                + "lets @Locked work without them";
    }

    @Override
    public Throwable causeOf(Throwable error) {
        return SpringThread.causeOf(error);
    }
}
