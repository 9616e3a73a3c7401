// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import holdfast.HoldfastException;
import holdfast.internal.base.Utf8;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.Map;

/**
 * What a database needs to know to do a work once.
 *
 * @param request the SHA-256 of the request in hexadecimal, or empty for none
 * @param keep how long the work stays done, in milliseconds
 */
public record Mark(String key, String request, long keep) {
    private static final int KEY_MAX = 2048;
    /** Over 3,000 years, and the most that the schema takes. */
    public static final long FOREVER = 100_000_000_000_000L;

    public static final long STORE_KEEP_MAX = 366 * 86_400_000L;

    /** Checks the key, and takes the options request and keep. A period gets its lifetime from {@link #inPeriod}. */
    public static Mark of(String key, Map<String, Object> options) {
        if (!isKey(key)) {
            throw HoldfastException.of("HF_EINVALID", "a key needs 1 to 2,048 bytes in UTF-8, and no lone surrogate");
        }
        Names.checkUnreserved(key);
        long keep = (Long) options.getOrDefault("keep", options.containsKey("every") ? STORE_KEEP_MAX : FOREVER);
        return new Mark(key, (String) options.getOrDefault(Options.REQUEST, ""), keep);
    }

    /** Returns the mark of one period, as the agent describes it. A database can keep it longer than a store. */
    public Mark inPeriod(String periodKey, long periodKeep) {
        return new Mark(periodKey, request, keep > STORE_KEEP_MAX ? Math.max(keep, periodKeep) : periodKeep);
    }

    public static boolean isKey(String key) {
        return key != null && !key.isEmpty() && Utf8.canEncode(key) && Utf8.encode(key).length <= KEY_MAX;
    }

    /** Returns the key in hexadecimal, which no charset of a connection can change. */
    public String hexKey() {
        return HexFormat.of().formatHex(Utf8.encode(key));
    }

    public HoldfastException mismatch() {
        return HoldfastException.of("HF_MISMATCH", key + " had another request; use a new key");
    }

    public HoldfastException unfinished() {
        return HoldfastException.of(
                "HF_ETRANSACTION",
                key + " has a mark but no result; this call is inside its work, "
                        + "or that has committed halfway; then repair its data, and delete its row in holdfast_done");
    }

    /** Returns the digest in hexadecimal. */
    public static String sha256(byte[] bytes) {
        try {
            return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError(e);
        }
    }
}
