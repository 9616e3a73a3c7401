// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.spring.Locked;
import holdfast.spring.Once;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import javax.sql.DataSource;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.annotation.Transactional;

/** An instance freezes inside its transaction, and another one does the work. */
class TakeOverTest {
    static class Shop {
        @Transactional
        @Once(key = "#name", every = "0 0 3 1 1 *")
        void job(String name, Callable<?> work) throws Exception {
            work.call();
        }

        @Transactional
        @Locked(key = "#name", retries = 2)
        String locked(String name, Callable<?> work) throws Exception {
            return String.valueOf(work.call());
        }
    }

    private static ApplicationContextRunner instance(DataSource database, String silence) {
        return Support.applicationOn(database)
                .withUserConfiguration(Shop.class)
                .withPropertyValues("holdfast.url=" + Support.SHARED_STORE, "holdfast.watchdog=3s")
                .withPropertyValues("holdfast.guards.install=true", "holdfast.guards.take-over=" + silence);
    }

    private static void call(DataSource database, String form, String name, Callable<?> work) {
        instance(database, "1").run(context -> {
            Shop shop = context.getBean(Shop.class);
            if (form.equals("job")) shop.job(name, work);
            else shop.locked(Support.newName(), () -> shop.locked(name, work));
        });
    }

    /** The instance that freezes. Its arguments are the database's URL, the form and the name. */
    public static void main(String[] arguments) {
        DataSource database = new DriverManagerDataSource(arguments[0]);
        call(database, arguments[1], arguments[2], () -> {
            System.out.println(depositIn(database));
            return System.in.read();
        });
    }

    private static void signal(Process process, String name) throws Exception {
        assertEquals(0, new ProcessBuilder("sh", "-c", "kill -" + name + " " + process.pid()).start().waitFor());
    }

    @Tag("slow")
    @ParameterizedTest
    @ValueSource(strings = {"job", "nested"})
    void anotherInstanceDoesTheWork(String form) throws Exception {
        DriverManagerDataSource database = Support.newTenant();
        String name = Support.newName();
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        String path = System.getProperty("java.class.path");
        String store = "-Dstore=" + Support.SHARED_STORE;
        String main = getClass().getName();
        Process frozen = new ProcessBuilder(java, store, "-cp", path, main, database.getUrl(), form, name)
                .redirectErrorStream(true)
                .start();
        try {
            assertThat(frozen.inputReader().lines().anyMatch("paid"::equals)).isTrue();
            signal(frozen, "STOP");
            double takeOvers = Support.takeOvers();
            call(database, form, name, () -> depositIn(database));
            assertEquals(takeOvers + 1, Support.takeOvers());
            assertEquals(1, balanceIn(database));
            signal(frozen, "CONT");
            frozen.getOutputStream().close();
            assertThat(frozen.inputReader().lines()).anyMatch(line -> line.startsWith("Exception in thread"));
            assertThat(frozen.waitFor(2, TimeUnit.MINUTES)).isTrue();
            assertEquals(1, balanceIn(database));
        } finally {
            frozen.destroyForcibly();
        }
    }

    @Test
    void aFractionOfASecondIsRefused() {
        instance(Support.newTenant(), "500ms")
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining("whole seconds"));
    }
}
