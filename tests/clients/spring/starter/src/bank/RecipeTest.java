// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.await;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;

import bank.ManualTest.Bookings;
import bank.ManualTest.Hotel;
import bank.ManualTest.Receipt;
import bank.ManualTest.Refunds;
import bank.ManualTest.RoomTaken;
import bank.ManualTest.Shop;
import holdfast.Grant;
import holdfast.Store;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** Tries what the examples of docs/guide/spring.md promise, on two instances with the properties of that page. */
class RecipeTest {
    private static final DriverManagerDataSource DATABASE = Support.newDatabase();
    private static final JdbcTemplate JDBC = new JdbcTemplate(DATABASE);
    private static final List<ConfigurableApplicationContext> INSTANCES = new ArrayList<>();

    private final Store store = INSTANCES.get(0).getBean(Store.class);
    private final Shop shop = INSTANCES.get(1).getBean(Shop.class);

    @BeforeAll
    static void start(@TempDir Path folder) throws IOException {
        JDBC.execute("CREATE TABLE account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)");
        JDBC.execute("CREATE TABLE booking (room INT, night DATE, guest VARCHAR(64))");
        String[] properties = Files.readAllLines(Path.of(System.getProperty("source"), "docs/guide/spring.md")).stream()
                .filter(line -> line.matches("holdfast\\.\\S+=\\S+"))
                .toArray(String[]::new);
        String[] servers = {
            "--holdfast.url=sqlite:" + folder + "/locks.db",
            "--spring.datasource.url=" + DATABASE.getUrl()
        };
        for (int i = 0; i < 2; i++) {
            INSTANCES.add(new SpringApplicationBuilder(Bank.class, Shop.class, Refunds.class, Hotel.class)
                    .sources(Bookings.class)
                    .properties(properties)
                    .run(servers));
        }
    }

    @AfterAll
    static void stop() {
        INSTANCES.forEach(ConfigurableApplicationContext::close);
    }

    @BeforeEach
    void createAnAccount() {
        JDBC.update("DELETE FROM account");
        JDBC.update("INSERT INTO account VALUES ('7', 100)");
    }

    private static int balance() {
        return JDBC.queryForObject("SELECT balance FROM account WHERE id = '7'", Integer.class);
    }

    private static <T> void eightAtOnce(Class<T> bean, Consumer<T> call) throws Exception {
        AtomicInteger callers = new AtomicInteger();
        inCrowd(8, () -> {
            call.accept(INSTANCES.get(callers.getAndIncrement() % 2).getBean(bean));
            return null;
        });
    }

    @Test
    @Tag("slow")
    void onlyTheSameOrderWaits() throws Exception {
        Grant first = store.lock("order:1001");
        shop.ship(1002);
        assertCode("HF_BUSY", () -> shop.ship(1001));
        first.close();
        shop.ship(1001);
    }

    private static Future<?> book(int instance, int room, String guest) {
        return inBackground(() -> {
            INSTANCES.get(instance).getBean(Hotel.class).book(room, LocalDate.of(2026, 3, 10), guest);
            return null;
        });
    }

    /** Bob comes to the other instance when Ann has found the room free, and has not booked it yet. */
    @Test
    void twoGuestsDoNotGetOneRoom() throws Exception {
        CompletableFuture<Void> hasChecked = new CompletableFuture<>();
        CompletableFuture<Void> mayBook = new CompletableFuture<>();
        INSTANCES.get(0).getBean(Bookings.class).afterCheck = () -> {
            hasChecked.complete(null);
            mayBook.orTimeout(1, TimeUnit.MINUTES).join();
        };
        Future<?> ann = book(0, 12, "Ann");
        hasChecked.get(1, TimeUnit.MINUTES);
        book(1, 13, "Cleo").get();
        Future<?> bob = book(1, 12, "Bob");
        assertThatThrownBy(() -> bob.get(500, TimeUnit.MILLISECONDS)).isInstanceOf(TimeoutException.class);
        mayBook.complete(null);
        ann.get();
        assertThatThrownBy(bob::get).hasCauseInstanceOf(RoomTaken.class);
        assertThat(JDBC.queryForList("SELECT guest FROM booking", String.class))
                .containsExactlyInAnyOrder("Ann", "Cleo");
    }

    @Test
    void noCreditIsLost() throws Exception {
        eightAtOnce(Shop.class, each -> each.credit("7", 1));
        assertEquals(108, balance());
    }

    @Test
    void noDepositIsLost() throws Exception {
        eightAtOnce(Shop.class, each -> each.deposit("7", 1));
        assertEquals(108, balance());
    }

    @Test
    void noRefundIsLostOrRefused() throws Exception {
        eightAtOnce(Refunds.class, each -> each.refund(1));
        assertEquals(108, balance());
    }

    @Test
    void creditsAndRefundsOf24ThreadsShareAPoolOf10() throws Exception {
        Refunds refunds = INSTANCES.get(1).getBean(Refunds.class);
        inCrowd(24, () -> {
            shop.credit("7", 1);
            refunds.refund(1);
            return null;
        });
        assertEquals(148, balance());
    }

    @Test
    void anOrderIsChargedOnceUntilItsMarkIsDeleted() throws Exception {
        eightAtOnce(Shop.class, each -> assertEquals(new Receipt("1001", 70), each.charge("7", "1001", 30)));
        assertCode("HF_MISMATCH", () -> shop.charge("7", "1001", 31));
        assertEquals(70, balance());
        JDBC.update("DELETE FROM holdfast_done");
        shop.charge("7", "1001", 31);
        assertEquals(39, balance());
    }

    /** A second run for the same night would violate the primary key. */
    @Test
    void theJobRunsOnceANight() throws Exception {
        eightAtOnce(Shop.class, Shop::statistics);
        assertThat(JDBC.queryForList("SELECT id FROM account WHERE id LIKE 'statistics of 2%'")).isNotEmpty();
    }

    @Test
    void anImportStopsWhenItsLockIsLost() {
        Future<?> run = inBackground(() -> {
            shop.importRows(Collections.nCopies(10_000, "row"));
            return null;
        });
        await(() -> balance() > 100);
        INSTANCES.get(1).getBean(Store.class).forceUnlock("import");
        assertThatThrownBy(run::get).hasCauseInstanceOf(IllegalStateException.class);
        assertThat(balance()).isLessThan(10_000);
    }
}
