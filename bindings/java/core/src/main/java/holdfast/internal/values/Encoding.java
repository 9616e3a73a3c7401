// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import holdfast.HoldfastException;
import holdfast.internal.base.Work;
import java.util.Objects;

/** The inside of a {@code Codec}: it converts between a result and its stored form. */
public record Encoding<T>(
        Work.With<T, byte[], Exception> encoder, Work.With<byte[], T, Exception> decoder, boolean returnsCopy) {
    /** For the calls that take no codec. */
    public static final Encoding<String> TEXT_OR_JSON = new Encoding<>(Results::ofText, Results::textOrJson, false);

    /** A result as it is stored, and as the first caller gets it. */
    public record Encoded<T>(byte[] stored, T result) {}

    public Encoded<T> encode(String key, T value) {
        try {
            byte[] stored = encoder.run(value);
            T copy = decoder.run(stored);
            if (returnsCopy) return new Encoded<>(stored, copy);
            if (Objects.deepEquals(value, copy)) return new Encoded<>(stored, value);
            throw new IllegalArgumentException(Difference.between(value, copy) + " would not come back equal; "
                    + "define equals(), or use Codec.jsonCopy, which gives every caller the decoded copy");
        } catch (Exception e) {
            throw HoldfastException.of("HF_EINVALID", "cannot store the result of " + key + ": " + e.getMessage(), e);
        }
    }

    public T decode(String key, byte[] stored) {
        try {
            return decoder.run(stored);
        } catch (Exception e) {
            String message = "the work of " + key + " is done, but its result is not available: " + e.getMessage();
            throw HoldfastException.of("HF_RESULT_LOST", message, e);
        }
    }
}
