// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.applicationOn;
import static bank.Support.assertCode;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;

import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import holdfast.spring.Once;
import java.io.Serializable;
import java.time.LocalDateTime;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.data.domain.Page;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.annotation.Transactional;

/** The results that services usually return. */
@ExtendWith(OutputCaptureExtension.class)
class ResultTest {
    private final String id = Support.newName();
    private final ApplicationContextRunner application =
            applicationOn(new DriverManagerDataSource(System.getenv("SPRING_DATASOURCE_URL")))
                    .withPropertyValues("holdfast.guards.install=true");

    record Result<D>(int code, D data) {}

    @JsonIgnoreProperties("note")
    static class Row {
        @JsonFormat(pattern = "yyyy-MM-dd HH:mm:ss")
        public LocalDateTime time;

        @JsonProperty(access = JsonProperty.Access.WRITE_ONLY)
        public String password;

        public String note;
        private boolean deleted;

        @JsonIgnore
        public boolean isDeleted() {
            return deleted;
        }
    }

    @JsonTypeInfo(use = JsonTypeInfo.Id.NAME)
    @JsonSubTypes(@JsonSubTypes.Type(Paid.class))
    interface Outcome {}

    record Paid(long cents) implements Outcome {}

    @Transactional
    static class Service {
        @Once(key = "#key")
        Result<Row> row(String key, Row row) {
            return new Result<>(0, row);
        }

        @Once(key = "#key")
        Result<?> exact(String key, Object data) {
            return new Result<>(0, data);
        }

        @Once(key = "#key", json = true)
        Result<?> copy(String key, Object data) {
            return new Result<>(0, data);
        }

        @Once(key = "#key")
        Outcome outcome(String key) {
            return new Paid(7);
        }

        @Once(key = "#key")
        Set<String> letters(String key) {
            return new LinkedHashSet<>(List.of("z", "a", "m"));
        }

        @Once(key = "'unusual'")
        Serializable unusual() {
            return "text";
        }
    }

    @Test
    void theApplicationChoosesWhatMayDiffer() {
        application.withBean(Service.class).run(context -> {
            assertAnnotationsApply(context.getBean(Service.class));
            assertOtherDifferencesNeedTheOption(context.getBean(Service.class));
        });
    }

    private void assertAnnotationsApply(Service service) {
        Row row = new Row();
        row.time = LocalDateTime.parse("2026-03-29T02:00:01.5");
        row.password = "secret";
        row.note = "internal";
        row.deleted = true;
        assertSame(row, service.row("row" + id, row).data());
        assertThat(service.row("row" + id, null).data())
                .extracting("time", "password", "note", "deleted")
                .containsExactly(row.time.withNano(0), null, null, false);
        assertEquals(service.outcome("outcome" + id), service.outcome("outcome" + id));
        assertThat(service.letters("set" + id)).containsExactlyElementsOf(service.letters("set" + id));
        assertEquals(service.unusual(), service.unusual());
    }

    private void assertOtherDifferencesNeedTheOption(Service service) {
        assertThat(assertCode("HF_EINVALID", () -> service.exact(id, List.of(Map.of("id", 7L)))))
                .hasMessageContainingAll("result.data[0][id]", "json = true");
        assertEquals(Map.of("cents", 7), service.copy(id, new Paid(7)).data());
        assertEquals(Map.of("cents", 7), service.copy(id, null).data());
    }

    static class Unreadable {
        @Once(key = "'page'")
        @Transactional
        Page<String> page() {
            throw new AssertionError("the work has run");
        }
    }

    static class Wrapping {
        @Once(key = "'wrapped'", keep = "1h")
        Result<Page<String>> wrapped() {
            return null;
        }
    }

    @Test
    void anUnreadableTypeIsReportedAtTheStart(CapturedOutput output) {
        application.withBean(Unreadable.class)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("page() can never read"));
        application.withBean(Wrapping.class).run(context -> assertThat(output).contains("wrapped() can never read"));
    }
}
