// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;

/** Strict UTF-8. Java's usual conversions replace what they cannot convert, so that two texts can become one. */
public final class Utf8 {
    private Utf8() {}

    /** Tells whether the text has no lone surrogate. */
    public static boolean canEncode(String text) {
        return UTF_8.newEncoder().canEncode(text);
    }

    /** Throws an IllegalArgumentException for a lone surrogate. */
    public static byte[] encode(String text) {
        if (!canEncode(text)) throw new IllegalArgumentException("the text has a lone surrogate");
        return text.getBytes(UTF_8);
    }

    /** Throws an IllegalArgumentException for bytes that are not UTF-8. */
    public static String decode(byte[] bytes) {
        try {
            return UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
        } catch (CharacterCodingException e) {
            throw new IllegalArgumentException("the bytes are not UTF-8", e);
        }
    }
}
