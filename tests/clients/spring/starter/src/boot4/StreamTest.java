// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import holdfast.Store;
import holdfast.ThreadLock;
import java.util.List;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.springframework.jdbc.core.JdbcTemplate;

/** While Connector/J streams a result, its connection takes no other statement. */
@EnabledIfEnvironmentVariable(named = "SPRING_DATASOURCE_URL", matches = "jdbc:mariadb:.*")
class StreamTest {
    @Test
    void aLockThatHasEntitiesToReloadIsRefused() {
        String url = Ledger.newDatabase().replace("mariadb:", "mysql:");
        try (Ledger ledger = new Ledger(url, List.of())) {
            long id = ledger.newItems();
            ThreadLock lock = ledger.context.getBean(Store.class).asLock("account:" + id);
            JdbcTemplate streaming = new JdbcTemplate(ledger.context.getBean(DataSource.class));
            streaming.setFetchSize(Integer.MIN_VALUE);
            Runnable work = () -> {
                ledger.entities.find(Model.Deposit.class, id);
                try (Stream<Integer> rows = streaming.queryForStream("SELECT 1 UNION SELECT 2", (_, row) -> row)) {
                    rows.forEach(_ -> lock.lock());
                }
            };
            assertThatThrownBy(() -> ledger.inTransaction(work)).hasMessageContaining("read the rows in pages");
        }
    }
}
