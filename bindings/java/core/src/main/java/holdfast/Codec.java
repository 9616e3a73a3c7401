// SPDX-License-Identifier: MIT
package holdfast;

import java.util.Objects;

/**
 * Says how work that is done once stores its result, and how later callers in any language read it.
 *
 * <p>Before it stores a result, the codec reads it back. If that fails, or gives a value that is not equal to the
 * result, {@link Transactions#once} rolls back with {@code HF_EINVALID}. {@link Store#once} cannot undo its work, so it
 * marks the work as done without a result, and later callers get {@code HF_RESULT_LOST}. A caller also gets that code
 * if its codec cannot read the stored result. The work stays done then.
 *
 * @param <T> the type of the result
 */
public final class Codec<T> {
    /** Any bytes, but not null. It reads a result in JSON as its text in UTF-8. */
    public static final Codec<byte[]> BYTES = new Codec<>(Results::ofBytes, Results::bytes);

    /** Any text without a lone surrogate, or null. It also reads the strings of Python and Node. */
    public static final Codec<String> TEXT = new Codec<>(Results::ofText, Results::text);

    /** The text of one JSON value, which Python and Node read as that value. It also reads bytes that are JSON. */
    public static final Codec<String> JSON = new Codec<>(Results::ofJson, Results::json);

    /** The results of {@link Store#once} and {@link Jdbc#onceIn}. */
    static final Codec<String> TEXT_OR_JSON = new Codec<>(Results::ofText, Results::textOrJson);

    /**
     * A function that may throw, such as a method of a JSON library.
     *
     * @param <A> the type of its argument
     * @param <B> the type of its result
     */
    @FunctionalInterface
    public interface Conversion<A, B> {
        /**
         * Converts one value.
         *
         * @param value what to convert
         * @return the converted value
         * @throws Exception if the value cannot be converted
         */
        B apply(A value) throws Exception;
    }

    private final Conversion<T, byte[]> encoder;
    private final Conversion<byte[], T> decoder;

    private Codec(Conversion<T, byte[]> encoder, Conversion<byte[], T> decoder) {
        this.encoder = encoder;
        this.decoder = decoder;
    }

    /**
     * Returns a codec that stores values as JSON through your own library. The type needs {@code equals}, as a record
     * has it. With Jackson: {@code Codec.json(mapper::writeValueAsString, json -> mapper.readValue(json, Bill.class))}.
     *
     * @param <T> the type of the result
     * @param write turns a value into the text of one JSON value
     * @param read turns that text into an equal value
     * @return the codec, which any thread may use
     */
    public static <T> Codec<T> json(Conversion<T, String> write, Conversion<String, T> read) {
        Objects.requireNonNull(write, "write");
        Objects.requireNonNull(read, "read");
        return new Codec<>(value -> Results.ofJson(write.apply(value)), stored -> read.apply(Results.json(stored)));
    }

    byte[] encode(String key, T value) {
        try {
            byte[] stored = encoder.apply(value);
            if (Objects.deepEquals(value, decoder.apply(stored))) return stored;
            throw new IllegalArgumentException("it would not come back equal; use a record, or define equals()");
        } catch (Exception e) {
            throw HoldfastException.of("HF_EINVALID", "cannot store the result of " + key + ": " + e.getMessage(), e);
        }
    }

    T decode(String key, byte[] stored) {
        try {
            return decoder.apply(stored);
        } catch (Exception e) {
            String message = "the work of " + key + " is done, but its result is not available: " + e.getMessage();
            throw HoldfastException.of("HF_RESULT_LOST", message, e);
        }
    }
}
