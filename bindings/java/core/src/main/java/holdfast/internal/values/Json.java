// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Writes the agent's requests, and reads one text of JSON, such as a reply or a result, as RFC 8259 defines it. */
public final class Json {
    private static final int DEPTH_MAX = 1000;
    private static final Pattern NUMBER = Pattern.compile("-?(?:0|[1-9][0-9]*)(\\.[0-9]+)?([eE][+-]?[0-9]+)?");
    private static final int SAFE_BITS = 53;
    private static final int SAFE_DIGITS = 15;

    /** A map, a list, a string, a Boolean or null. An integer is a Long if it fits, and any other number a Double. */
    public final Object value;

    /** Whether the text has an integer that a double cannot be trusted with. */
    boolean hasBigInteger;

    /** Whether the text has a member such as "holdfast:decimal". */
    boolean hasTypedMember;

    private final String text;
    private int at;

    /** Throws an IllegalArgumentException if the text is not one JSON value. */
    public Json(String text) {
        this.text = text;
        value = value(0);
        skipSpace();
        if (at < text.length()) throw malformed();
    }

    /** Returns a request as one line of ASCII. */
    public static byte[] line(long id, Map<String, Object> members) {
        StringBuilder out = new StringBuilder(128);
        out.append("{\"id\":").append(id);
        members.forEach((name, value) -> {
            out.append(",\"").append(name).append("\":");
            write(out, value);
        });
        out.append("}\n");
        return out.toString().getBytes(StandardCharsets.US_ASCII);
    }

    private static void write(StringBuilder out, Object value) {
        if (value instanceof List<?> list) {
            writeList(out, list);
        } else if (value instanceof String string) {
            writeString(out, string);
        } else {
            out.append(value);
        }
    }

    private static void writeList(StringBuilder out, List<?> list) {
        out.append('[');
        for (int i = 0; i < list.size(); i++) {
            if (i > 0) out.append(',');
            write(out, list.get(i));
        }
        out.append(']');
    }

    private static void writeString(StringBuilder out, String string) {
        out.append('"');
        for (char c : string.toCharArray()) {
            boolean isPlain = c >= ' ' && c <= '~' && c != '"' && c != '\\';
            if (isPlain) {
                out.append(c);
            } else {
                out.append("\\u").append(HexFormat.of().toHexDigits(c));
            }
        }
        out.append('"');
    }

    private Object value(int depth) {
        if (depth > DEPTH_MAX) throw new IllegalArgumentException("the JSON has over " + DEPTH_MAX + " levels");
        if (skip("\"")) return string();
        if (skip("[")) return array(depth);
        if (skip("{")) return object(depth);
        if (skip("true")) return true;
        if (skip("false")) return false;
        return skip("null") ? null : number();
    }

    private List<Object> array(int depth) {
        List<Object> items = new ArrayList<>();
        if (skip("]")) return items;
        do {
            items.add(value(depth + 1));
        } while (skip(","));
        expect("]");
        return items;
    }

    private Map<String, Object> object(int depth) {
        Map<String, Object> members = new HashMap<>();
        if (skip("}")) return members;
        do {
            expect("\"");
            String name = string();
            hasTypedMember |= name.startsWith("holdfast:");
            expect(":");
            members.put(name, value(depth + 1));
        } while (skip(","));
        expect("}");
        return members;
    }

    private Number number() {
        Matcher number = NUMBER.matcher(text).region(at, text.length());
        if (!number.lookingAt()) throw malformed();
        at = number.end();
        if (number.group(1) != null || number.group(2) != null) return Double.valueOf(number.group());
        if (at - number.start() <= SAFE_DIGITS) return Long.parseLong(text, number.start(), at, 10);
        BigInteger integer = new BigInteger(number.group());
        hasBigInteger |= integer.abs().bitLength() > SAFE_BITS;
        if (integer.bitLength() < Long.SIZE) return integer.longValue();
        return integer.doubleValue();
    }

    /** Reads a string whose opening quote has been skipped. */
    private String string() {
        StringBuilder out = new StringBuilder();
        for (char c = next(); c != '"'; c = next()) {
            if (c < ' ') throw malformed();
            out.append(c == '\\' ? escape() : c);
        }
        return out.toString();
    }

    private char escape() {
        char letter = next();
        if (letter == 'u') {
            char[] digits = {next(), next(), next(), next()};
            return (char) HexFormat.fromHexDigits(new String(digits));
        }
        int index = "\"\\/bfnrt".indexOf(letter);
        if (index < 0) throw malformed();
        return "\"\\/\b\f\n\r\t".charAt(index);
    }

    private char next() {
        if (at == text.length()) throw malformed();
        return text.charAt(at++);
    }

    private void expect(String token) {
        if (!skip(token)) throw malformed();
    }

    private boolean skip(String token) {
        skipSpace();
        boolean found = text.startsWith(token, at);
        if (found) at += token.length();
        return found;
    }

    private void skipSpace() {
        while (at < text.length() && " \t\n\r".indexOf(text.charAt(at)) >= 0) at++;
    }

    private IllegalArgumentException malformed() {
        return new IllegalArgumentException("the text is not JSON, at character " + at);
    }
}
