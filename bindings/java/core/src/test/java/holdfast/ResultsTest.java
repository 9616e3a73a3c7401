// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.Support.KEEP;
import static holdfast.Support.assertCode;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.internal.locks.GrantState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The stored forms of results, against the vectors that all languages share. */
class ResultsTest {
    static final JsonMapper MAPPER = new JsonMapper();

    record Receipt(long id, String name) {}

    static Stream<Named<JsonNode>> vectors() throws IOException {
        return readVectors("results");
    }

    static Stream<Named<JsonNode>> readVectors(String kind) throws IOException {
        Path file = Path.of("tests/clients/vectors", kind + ".json");
        if (!Files.exists(file)) file = Path.of("../../..").resolve(file); // Maven runs in the module
        JsonNode vectors = MAPPER.readTree(Files.readString(file)).get(kind);
        return vectors.valueStream().map(vector -> Named.of(vector.get("name").asString(), vector));
    }

    /** Returns null if the vector has no such value. */
    static byte[] bytesOf(JsonNode vector, String member) {
        if (vector.has(member + "_hex"))
            return HexFormat.of().parseHex(vector.get(member + "_hex").asString());
        return vector.get(member).isNull()
                ? null
                : vector.get(member).asString().getBytes(UTF_8);
    }

    static String textOf(JsonNode value) {
        return value.isString() ? value.asString() : null;
    }

    static <T> void check(JsonNode vector, String form, Codec<T> codec, boolean isReadable, T value) {
        byte[] stored = bytesOf(vector, "stored");
        if (!isReadable) {
            assertCode("HF_RESULT_LOST", () -> codec.encoding.decode("key", stored));
            return;
        }
        assertArrayEquals(new Object[] {value}, new Object[] {codec.encoding.decode("key", stored)});
        boolean isWriter = vector.get("writers")
                .valueStream()
                .anyMatch(writer -> writer.asString().equals(form));
        if (isWriter)
            assertArrayEquals(stored, codec.encoding.encode("key", value).stored());
    }

    @ParameterizedTest
    @MethodSource("vectors")
    void eachCodecFollowsTheVectors(JsonNode vector) {
        byte[] bytes = bytesOf(vector, "bytes");
        check(vector, "bytes", Codec.BYTES, bytes != null, bytes);
        check(vector, "text", Codec.TEXT, !vector.get("text").isNull(), textOf(vector.get("text")));
        check(vector, "json", Codec.JSON, !vector.get("json").isNull(), textOf(vector.get("json")));
    }

    @ParameterizedTest
    @MethodSource("vectors")
    void onceReadsTheTextOfJson(JsonNode vector) throws Exception {
        boolean isText = vector.has("bytes") && vector.get("bytes").isString();
        try (Store store = Store.open("memory:")) {
            GrantState grant = store.client.acquire("once", List.of("a"), Option.collect(KEEP));
            grant.end(HexFormat.of().formatHex(bytesOf(vector, "stored"))).requireOk("");
            if (isText) {
                String expected = vector.get("text").isObject()
                        ? null
                        : vector.get("bytes").asString();
                assertEquals(expected, store.once("a", again -> "again", KEEP));
            } else {
                assertCode("HF_RESULT_LOST", () -> store.once("a", again -> "again", KEEP));
            }
        }
    }

    @Test
    void onceStoresNoLoneSurrogate() throws Exception {
        try (Store store = Store.open("memory:")) {
            assertEquals("\ud800", store.once("a", grant -> "\ud800", KEEP));
            assertCode("HF_RESULT_LOST", () -> store.once("a", grant -> "again", KEEP));
        }
    }

    @Test
    void whatWouldNotComeBackIsRefused() {
        assertCode("HF_EINVALID", () -> Codec.BYTES.encoding.encode("key", null));
        assertCode("HF_EINVALID", () -> Codec.TEXT.encoding.encode("key", "\ud800"));
        List<String> texts = Arrays.asList(
                null,
                "",
                "01",
                "1 2",
                "[1,]",
                "{\"a\"}",
                "NaN",
                "\"\n\"",
                "\"\\u00g0\"",
                "\"\ud800\"",
                "[".repeat(100_000),
                "[9007199254740993,{\"holdfast:decimal\":\"1\"}]");
        for (String text : texts) assertCode("HF_EINVALID", () -> Codec.JSON.encoding.encode("key", text));
        Codec<Object> untyped = Codec.json(MAPPER::writeValueAsString, json -> MAPPER.readValue(json, Object.class));
        assertCode(
                "HF_EINVALID", () -> untyped.encoding.encode("key", Map.of("id", 1L))); // it comes back as an Integer
    }

    @Test
    void aLongIdIsStoredSoThatNoReaderRoundsIt() {
        Codec<Receipt> codec = Codec.json(MAPPER::writeValueAsString, json -> MAPPER.readValue(json, Receipt.class));
        Receipt receipt = new Receipt(1234567890123456789L, "Größe");
        byte[] stored = codec.encoding.encode("key", receipt).stored();
        assertTrue(new String(stored, UTF_8).startsWith("\u001eholdfast:lost\na later version"));
        assertEquals(receipt, codec.encoding.decode("key", stored));
    }

    @Test
    void aRefusalNamesTheFieldAndTheRemedy() {
        Codec<List<Receipt>> lossy = Codec.json(MAPPER::writeValueAsString, json -> List.of(new Receipt(1, null)));
        var error = assertThrows(
                HoldfastException.class, () -> lossy.encoding.encode("key", List.of(new Receipt(1, "Ann"))));
        assertTrue(error.getMessage().contains("result[0].name would not"), error.getMessage());
        assertTrue(error.getMessage().contains("Codec.jsonCopy"));
    }
}
