// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import java.math.BigInteger;
import java.util.HexFormat;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A result in JSON, checked against RFC 8259. It builds no values: the application's own library does that.
 * {@link Json} reads only what the agent writes.
 */
final class JsonText {
    private static final int DEPTH_MAX = 1000;
    private static final Pattern NUMBER = Pattern.compile("-?(?:0|[1-9][0-9]*)(\\.[0-9]+)?([eE][+-]?[0-9]+)?");
    private static final int SAFE_BITS = 53;

    private final String text;
    private int at;
    private String content;
    private boolean hasBigInteger;
    private boolean hasTypedMember;

    /** Throws an IllegalArgumentException if the text is not one JSON value. */
    JsonText(String text) {
        this.text = text;
        if (skip("\"")) {
            content = string();
        } else {
            value(0);
        }
        skipSpace();
        if (at < text.length()) throw malformed();
    }

    boolean isNull() {
        return text.strip().equals("null");
    }

    /** Returns the content of the value, which must be a string. */
    String content() {
        if (content == null) throw new IllegalArgumentException("it is JSON, and no string");
        return content;
    }

    /** Tells whether the value has an integer that a double cannot be trusted with. */
    boolean hasBigInteger() {
        return hasBigInteger;
    }

    /** Tells whether the value has a member such as "holdfast:decimal". */
    boolean hasTypedMember() {
        return hasTypedMember;
    }

    private void value(int depth) {
        if (depth > DEPTH_MAX) throw new IllegalArgumentException("the JSON has over " + DEPTH_MAX + " levels");
        if (skip("\"")) {
            string();
        } else if (skip("[")) {
            array(depth);
        } else if (skip("{")) {
            object(depth);
        } else if (!skip("true") && !skip("false") && !skip("null")) {
            number();
        }
    }

    private void array(int depth) {
        if (skip("]")) return;
        do {
            value(depth + 1);
        } while (skip(","));
        expect("]");
    }

    private void object(int depth) {
        if (skip("}")) return;
        do {
            expect("\"");
            hasTypedMember |= string().startsWith("holdfast:");
            expect(":");
            value(depth + 1);
        } while (skip(","));
        expect("}");
    }

    private void number() {
        Matcher number = NUMBER.matcher(text).region(at, text.length());
        if (!number.lookingAt()) throw malformed();
        boolean isInteger = number.group(1) == null && number.group(2) == null;
        hasBigInteger |= isInteger && new BigInteger(number.group()).abs().bitLength() > SAFE_BITS;
        at = number.end();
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
