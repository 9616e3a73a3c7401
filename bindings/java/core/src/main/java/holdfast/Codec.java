// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.values.Encoding;
import holdfast.internal.values.Results;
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
    public static final Codec<byte[]> BYTES = new Codec<>(new Encoding<>(Results::ofBytes, Results::bytes, false));

    /** Any text without a lone surrogate, or null. It also reads the strings of Python and Node. */
    public static final Codec<String> TEXT = new Codec<>(new Encoding<>(Results::ofText, Results::text, false));

    /** The text of one JSON value, which Python and Node read as that value. It also reads bytes that are JSON. */
    public static final Codec<String> JSON = new Codec<>(new Encoding<>(Results::ofJson, Results::json, false));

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

    final Encoding<T> encoding;

    private Codec(Encoding<T> encoding) {
        this.encoding = encoding;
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
        return new Codec<>(new Encoding<>(
                value -> Results.ofJson(write.apply(value)), stored -> read.apply(Results.json(stored)), false));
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
        Encoding<T> exact = json(write, read).encoding;
        return new Codec<>(new Encoding<>(exact.encoder(), exact.decoder(), true));
    }
}
