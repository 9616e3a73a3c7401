// SPDX-License-Identifier: MIT
//
// Spring Integration's JdbcLockRegistry with its own schema and defaults, on HikariCP's default pool of 10 connections.
// The URL is "postgresql://user@host:port/database" or "mysql://user@host:port/database".

import com.zaxxer.hikari.HikariDataSource;
import java.net.URI;
import org.springframework.core.io.ClassPathResource;
import org.springframework.integration.jdbc.lock.DefaultLockRepository;
import org.springframework.integration.jdbc.lock.JdbcLockRegistry;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.init.ResourceDatabasePopulator;

public class SpringAgent implements Agent.Library {
    private JdbcLockRegistry registry;

    @Override
    public String open(String url) {
        URI uri = URI.create(url);
        String driver = uri.getScheme().equals("mysql") ? "mariadb" : uri.getScheme();
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl("jdbc:" + driver + "://" + uri.getHost() + ":" + uri.getPort() + uri.getPath());
        pool.setUsername(uri.getUserInfo());
        pool.addDataSourceProperty("sslMode", "disable");

        String schema = "org/springframework/integration/jdbc/schema-" + uri.getScheme() + ".sql";
        new ResourceDatabasePopulator(new ClassPathResource(schema)).execute(pool);

        DefaultLockRepository repository = new DefaultLockRepository(pool);
        repository.setTransactionManager(new DataSourceTransactionManager(pool));
        repository.afterPropertiesSet();
        repository.afterSingletonsInstantiated();
        registry = new JdbcLockRegistry(repository);
        String version = JdbcLockRegistry.class.getPackage().getImplementationVersion();
        return version == null ? "?" : version;
    }

    @Override
    public Agent.Owner owner(String name) {
        return Agent.Owner.of(registry.obtain(name));
    }

    public static void main(String[] args) throws Exception {
        Agent.run(new SpringAgent());
    }
}
