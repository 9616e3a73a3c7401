// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.Codec;
import holdfast.Grant;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Option;
import holdfast.Store;
import java.io.File;
import java.net.URL;
import java.net.URLClassLoader;
import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Loads the client beside only some libraries, in a class loader that the thread's own cannot see, as in a fat jar. */
class OptionalLibrariesTest extends Bank {
    /** A program without Spring. */
    public record Plain(DataSource pool, String id) implements Callable<String> {
        @Override
        public String call() throws Exception {
            try (Store store = Store.open("memory:")) {
                new JdbcTransactions(store, pool).once(List.of(id), id, Codec.TEXT, transaction -> "paid");
                try (Grant grant = store.lock(id); Connection connection = pool.getConnection()) {
                    connection.setAutoCommit(false);
                    grant.guard(connection);
                    Option keep = Option.keep(Duration.ofHours(1));
                    return store.once(id + "-job", job -> Jdbc.onceIn(connection, id, () -> "again"), keep);
                }
            }
        }
    }

    /** A program with MyBatis, which writes between its two reads without telling the mapper. */
    public record WithMyBatis(DataSource pool, String id) implements Callable<String> {
        @Override
        public String call() throws Exception {
            SpringMyBatis bank = new SpringMyBatis(pool);
            try (Store store = Store.open("memory:")) {
                return bank.inTransaction(() -> {
                    bank.read(id);
                    bank.send("UPDATE account SET balance = 1 WHERE id = '" + id + "'");
                    new holdfast.SpringGuards(pool).join(store, id);
                    return "balance " + bank.read(id);
                });
            }
        }
    }

    private Object runWith(String jars, Class<?> program) throws Exception {
        List<URL> urls = new ArrayList<>();
        for (String path : System.getProperty("java.class.path").split(File.pathSeparator)) {
            File file = new File(path);
            if (file.isDirectory() || file.getName().matches("(" + jars + ")-.*")) urls.add(file.toURI().toURL());
        }
        ClassLoader own = Thread.currentThread().getContextClassLoader();
        try (var loader = new URLClassLoader(urls.toArray(URL[]::new), ClassLoader.getPlatformClassLoader())) {
            Thread.currentThread().setContextClassLoader(ClassLoader.getPlatformClassLoader());
            var constructor = loader.loadClass(program.getName()).getConstructor(DataSource.class, String.class);
            return ((Callable<?>) constructor.newInstance(POOL, id)).call();
        } finally {
            Thread.currentThread().setContextClassLoader(own);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"none", "spring-(core|tx)|commons", "hibernate|jakarta.*|mybatis", "spring|commons"})
    void aProgramNeedsNoLibrary(String jars) throws Exception {
        assertEquals("paid", runWith(jars, Plain.class));
    }

    @Test
    void aLibraryIsFoundWithoutTheThreadsLoader() throws Exception {
        assertEquals("balance 1", runWith("spring|commons|mybatis", WithMyBatis.class));
    }
}
