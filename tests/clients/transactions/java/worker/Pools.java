// SPDX-License-Identifier: MIT
import com.alibaba.druid.pool.DruidDataSource;
import com.zaxxer.hikari.HikariDataSource;
import java.sql.SQLException;
import java.util.List;
import javax.sql.DataSource;

/** The pools. They open a connection only when one is needed. */
final class Pools {
    private static final int SIZE = 4;

    private Pools() {}

    static HikariDataSource hikari(Server server) {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(server.jdbcUrl());
        pool.setDriverClassName(server.driver());
        pool.setConnectionInitSql(server.initSql());
        pool.setMaximumPoolSize(SIZE);
        pool.setMinimumIdle(0);
        return pool;
    }

    static DataSource druid(Server server) throws SQLException {
        DruidDataSource pool = new DruidDataSource();
        pool.setUrl(server.jdbcUrl());
        pool.setDriverClassName(server.driver());
        if (server.initSql() != null) pool.setConnectionInitSqls(List.of(server.initSql()));
        pool.setMaxActive(SIZE);
        pool.setFilters("stat,wall");
        return pool;
    }
}
