// SPDX-License-Identifier: MIT
package holdfast;

import java.nio.charset.StandardCharsets;

/** The stored form of a result, which all languages share; see docs/python.md. */
final class Results {
    private static final String TAG = "\u001eholdfast:";
    static final byte[] EMPTY = (TAG + "bytes\n").getBytes(StandardCharsets.UTF_8);
    private static final String NULL = TAG + "json\nnull";

    private Results() {}

    static byte[] encode(String result, int limit) {
        String text = result == null ? NULL : result.startsWith(TAG) ? TAG + "bytes\n" + result : result;
        byte[] stored = text.getBytes(StandardCharsets.UTF_8);
        return stored.length <= limit ? stored : (TAG + "lost\nit is too large").getBytes(StandardCharsets.UTF_8);
    }

    static String decode(byte[] stored) {
        String text = new String(stored, StandardCharsets.UTF_8);
        String rest = text.substring(text.indexOf('\n') + 1);
        if (text.startsWith(TAG + "lost\n")) {
            throw HoldfastException.of("HF_RESULT_LOST", "the work is done, but its result is not available: " + rest);
        }
        return text.equals(NULL) ? null : text.startsWith(TAG) ? rest : text;
    }
}
