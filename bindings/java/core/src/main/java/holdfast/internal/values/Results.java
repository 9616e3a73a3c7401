// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import holdfast.internal.base.Utf8;
import java.util.Arrays;

/**
 * The stored form of a result, which all languages share; see src/stores/formats.md. A value that cannot be stored
 * or read gives an IllegalArgumentException, which {@link Encoding} reports.
 */
public final class Results {
    /** The most bytes that a store keeps. A database has no such limit. */
    public static final int STORE_MAX = 65536;

    private static final String TAG = "\u001eholdfast:";
    private static final String BYTES = TAG + "bytes\n";
    private static final String JSON = TAG + "json\n";
    private static final String LOST = TAG + "lost\n";
    /** JSON that a reader must not parse into plain numbers and objects. Older readers take it for a lost result. */
    private static final String TYPED_JSON = LOST + "a later version wrote a UUID, a decimal or a time\n";

    private Results() {}

    public static byte[] ofBytes(byte[] bytes) {
        if (bytes == null) throw new IllegalArgumentException("it is null; return an empty array for no result");
        return bytes.length == 0 || startsWith(bytes, TAG) ? tagged(BYTES, bytes) : bytes;
    }

    public static byte[] ofText(String text) {
        return text == null ? ofJson("null") : ofBytes(Utf8.encode(text));
    }

    public static byte[] ofJson(String text) {
        if (text == null) throw new IllegalArgumentException("it is null; return the text \"null\" instead");
        Json json = new Json(text);
        if (json.hasBigInteger && json.hasTypedMember) {
            throw new IllegalArgumentException("it has an integer beyond 2^53 and a member named \"holdfast:...\"");
        }
        return tagged(json.hasBigInteger ? TYPED_JSON : JSON, Utf8.encode(text));
    }

    /** Returns what stands for a result that could not be stored, although its work is done. */
    public static byte[] lost(String reason) {
        return tagged(LOST, reason.getBytes(UTF_8));
    }

    /** Returns the result itself, or what stands for it if it is too large for a store. */
    public static byte[] forStore(byte[] stored) {
        return stored.length <= STORE_MAX ? stored : lost("it is larger than 64 KiB");
    }

    /** Returns the bytes of a result, or the text of a result in JSON. */
    public static byte[] bytes(byte[] stored) {
        if (!startsWith(stored, TAG)) return stored;
        if (startsWith(stored, BYTES)) return after(BYTES, stored);
        if (startsWith(stored, JSON)) return after(JSON, stored);
        if (startsWith(stored, TYPED_JSON)) return after(TYPED_JSON, stored);
        if (startsWith(stored, LOST)) throw new IllegalArgumentException(new String(after(LOST, stored), UTF_8));
        throw new IllegalArgumentException("it has a tag that this version does not know");
    }

    /** Returns a result that is UTF-8, the content of a JSON string, or null for JSON's null. */
    public static String text(byte[] stored) {
        String text = Utf8.decode(bytes(stored));
        if (!isJson(stored)) return text;
        Object value = new Json(text).value;
        if (value == null) return null;
        if (!(value instanceof String content)) throw new IllegalArgumentException("it is JSON, and no string");
        if (!Utf8.canEncode(content)) throw new IllegalArgumentException("the text has a lone surrogate");
        return content;
    }

    public static String json(byte[] stored) {
        String text = Utf8.decode(bytes(stored));
        new Json(text);
        return text;
    }

    /** Like {@link #text}, but a result in JSON stays JSON, unless it is null. */
    static String textOrJson(byte[] stored) {
        String text = Utf8.decode(bytes(stored));
        return isJson(stored) && text.equals("null") ? null : text;
    }

    private static boolean isJson(byte[] stored) {
        return startsWith(stored, JSON) || startsWith(stored, TYPED_JSON);
    }

    private static boolean startsWith(byte[] bytes, String tag) {
        int length = tag.length();
        return bytes.length >= length && Arrays.equals(bytes, 0, length, tag.getBytes(US_ASCII), 0, length);
    }

    private static byte[] after(String tag, byte[] stored) {
        return Arrays.copyOfRange(stored, tag.length(), stored.length);
    }

    private static byte[] tagged(String tag, byte[] bytes) {
        byte[] stored = Arrays.copyOf(tag.getBytes(US_ASCII), tag.length() + bytes.length);
        System.arraycopy(bytes, 0, stored, tag.length(), bytes.length);
        return stored;
    }
}
