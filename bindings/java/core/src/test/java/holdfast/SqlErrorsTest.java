// SPDX-License-Identifier: MIT
package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.internal.guards.TakeOver;
import holdfast.internal.jdbc.SqlErrors;
import java.io.IOException;
import java.sql.SQLException;
import java.util.Locale;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.databind.JsonNode;

/** The errors of servers, against the vectors that all languages share. */
class SqlErrorsTest {
    static Stream<Named<JsonNode>> vectors() throws IOException {
        return ResultsTest.readVectors("errors");
    }

    static String textOf(JsonNode vector, String member) {
        return vector.hasNonNull(member) ? vector.get(member).asString() : "";
    }

    static HoldfastException errorOf(JsonNode vector) {
        int number = vector.get("number").asInt();
        return SqlErrors.translate(new SQLException(textOf(vector, "message"), textOf(vector, "sqlstate"), number));
    }

    @ParameterizedTest
    @MethodSource("vectors")
    void theCodeAndTheAdvice(JsonNode vector) {
        HoldfastException error = errorOf(vector);
        String otherwise = textOf(vector, "next").equals("note take-over") ? "HF_EUNREACHABLE" : "HF_EREFUSED";
        assertEquals(vector.hasNonNull("code") ? textOf(vector, "code") : otherwise, error.code());
        String text = error.getMessage().toLowerCase(Locale.ROOT);
        assertTrue(text.contains(textOf(vector, "advice")), text);
        assertFalse(vector.has("wrong_advice") && text.contains(textOf(vector, "wrong_advice")), text);
    }

    @ParameterizedTest
    @MethodSource("vectors")
    void theNextStep(JsonNode vector) {
        HoldfastException error = errorOf(vector);
        String next = textOf(vector, "next");
        assertEquals(next.equals("end silent"), TakeOver.isAskedFor(error));
        TakeOver.noteEnded(error);
        assertEquals(next.equals("note take-over"), error.getMessage().contains("may have ended"));
    }
}
