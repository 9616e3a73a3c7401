// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** As much JSON as the protocol needs. The agent writes no white space and no fractions. */
public final class Json {
    private static final String ESCAPE_LETTERS = "\"\\/bfnrt";
    private static final String ESCAPED = "\"\\/\b\f\n\r\t";

    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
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
                out.append(String.format("\\u%04x", (int) c));
            }
        }
        out.append('"');
    }

    /** Returns the members of an object. It throws a RuntimeException if the text is not an object. */
    public static Map<String, Object> parse(String text) {
        Json json = new Json(text);
        if (!json.skip("{")) throw new IllegalArgumentException(text);
        return json.object();
    }

    private Object value() {
        if (skip("\"")) return string();
        if (skip("null")) return null;
        if (skip("[")) return array();
        if (skip("{")) return object();
        return number();
    }

    private Map<String, Object> object() {
        Map<String, Object> members = new HashMap<>();
        while (!skip("}")) {
            String name = (String) value();
            skip(":");
            members.put(name, value());
            skip(",");
        }
        return members;
    }

    private List<Object> array() {
        List<Object> items = new ArrayList<>();
        while (!skip("]")) {
            items.add(value());
            skip(",");
        }
        return items;
    }

    private long number() {
        int start = at;
        while (",]}".indexOf(text.charAt(at)) < 0) at++;
        return Long.parseLong(text, start, at, 10);
    }

    private String string() {
        StringBuilder out = new StringBuilder();
        for (char c = next(); c != '"'; c = next()) {
            out.append(c == '\\' ? escaped() : c);
        }
        return out.toString();
    }

    private char escaped() {
        if (!skip("u")) return ESCAPED.charAt(ESCAPE_LETTERS.indexOf(next()));
        at += 4;
        return (char) Integer.parseInt(text, at - 4, at, 16);
    }

    private char next() {
        return text.charAt(at++);
    }

    private boolean skip(String token) {
        boolean found = text.startsWith(token, at);
        if (found) at += token.length();
        return found;
    }
}
