// SPDX-License-Identifier: MIT
package holdfast;

import java.util.Objects;

/**
 * Says how work that is done once stores its result, and how later callers in any language read it.
 *
 * <p>Before it stores a result, the codec reads it back. If that fails, or gives a value that is not equal to the
 * result, {@link Transactions#once} rolls back with {@code HF_EINVALID}. {@link Store#once} cannot undo its work, so it
 * marks the work as done without a result, and later callers get {@code HF_RESULT_LOST}. A caller also gets that code
 * if its codec cannot read the stored result. The work stays done then. Only {@link #jsonCopy} accepts a copy that
 * differs from the result.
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

    /** A result as it is stored, and as the first caller gets it. */
    record Encoded<T>(byte[] stored, T result) {}

    private final Conversion<T, byte[]> encoder;
    private final Conversion<byte[], T> decoder;
    private final boolean returnsCopy;

    private Codec(Conversion<T, byte[]> encoder, Conversion<byte[], T> decoder) {
        this(encoder, decoder, false);
    }

    private Codec(Conversion<T, byte[]> encoder, Conversion<byte[], T> decoder, boolean returnsCopy) {
        this.encoder = encoder;
        this.decoder = decoder;
        this.returnsCopy = returnsCopy;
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

    /**
     * Like {@link #json}, for a type that does not come back equal, such as one with an ignored field or without
     * {@code equals}. Every caller gets what {@code read} makes of the JSON, even the caller whose work has run.
     *
     * @param <T> the type of the result
     * @param write turns a value into the text of one JSON value
     * @param read turns that text into the value that callers get
     * @return the codec, which any thread may use
     */
    public static <T> Codec<T> jsonCopy(Conversion<T, String> write, Conversion<String, T> read) {
        Codec<T> exact = json(write, read);
        return new Codec<>(exact.encoder, exact.decoder, true);
    }

    Encoded<T> encode(String key, T value) {
        try {
            byte[] stored = encoder.apply(value);
            T copy = decoder.apply(stored);
            if (returnsCopy) return new Encoded<>(stored, copy);
            if (Objects.deepEquals(value, copy)) return new Encoded<>(stored, value);
            throw new IllegalArgumentException(Difference.between(value, copy) + " would not come back equal; "
                    + "define equals(), or use Codec.jsonCopy, which gives every caller the decoded copy");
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
