// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;

import holdfast.HoldfastException;
import holdfast.internal.base.Utf8;
import java.util.HexFormat;
import java.util.List;

/** The limits of the names of locks, and those names as metrics and the log show them. */
public final class Names {
    /** The most names of one call to the store. */
    public static final int COUNT_MAX = 1000;

    private static final String RESERVED = "#holdfast-";
    private static final int BYTES_MAX = 1024;
    private static final int LETTERS_SHOWN = 100;
    private static final int PREFIX_BYTES_MAX = 64;
    private static final int NAMES_IN_LINE = 5;

    private Names() {}

    public static void check(String name) {
        boolean isText = name != null && name.length() <= BYTES_MAX && Utf8.canEncode(name) && name.indexOf(0) < 0;
        if (isText && !name.isEmpty() && Utf8.encode(name).length <= BYTES_MAX) return;
        String text = "the name of a lock needs 1 to 1,024 bytes in UTF-8, and no NUL or lone surrogate: ";
        throw HoldfastException.of("HF_EINVALID", text + (name == null ? null : show(List.of(beginningOf(name)))));
    }

    /** For what goes to the database. The agent checks the names of a store's locks. */
    public static void checkUnreserved(String name) {
        if (!name.contains(RESERVED)) return;
        String rule = " contains \"" + RESERVED + "\", which is reserved for Holdfast's own names; choose another";
        throw HoldfastException.of("HF_EINVALID", show(List.of(beginningOf(name))) + rule);
    }

    public static String beginningOf(String text) {
        int[] letters = text.codePoints().limit(LETTERS_SHOWN).toArray();
        return new String(letters, 0, letters.length);
    }

    public static String prefixOf(String name) {
        boolean isLeading = true;
        int bytes = 0;
        int end = 0;
        while (end < name.length() && !name.startsWith(RESERVED, end)) {
            int letter = name.codePointAt(end);
            boolean isSeparator = letter == '/' || letter == ':';
            bytes += Character.toString(letter).getBytes(UTF_8).length;
            if (bytes > PREFIX_BYTES_MAX || (isSeparator && !isLeading)) break;
            isLeading = isSeparator;
            end += Character.charCount(letter);
        }
        return name.substring(0, end);
    }

    /** Returns a printable text that no other name has. */
    public static String escape(String name) {
        boolean isText = Utf8.canEncode(name) && name.chars().noneMatch(Character::isISOControl);
        if (isText) return name.replace("\\", "\\x5c");
        return name.codePoints().mapToObj(Names::inAscii).collect(joining());
    }

    private static String inAscii(int letter) {
        if (letter >= ' ' && letter <= '~' && letter != '\\') return Character.toString(letter);
        if (Character.getType(letter) == Character.SURROGATE) { // getBytes() would make a question mark of it
            return "\\xed\\x%02x\\x%02x".formatted(0x80 | (letter >> 6 & 0x3f), 0x80 | (letter & 0x3f));
        }
        return HexFormat.of()
                .withPrefix("\\x")
                .formatHex(Character.toString(letter).getBytes(UTF_8));
    }

    /** Returns the first few names in quotes, for a line of the log. */
    public static String show(List<String> names) {
        String first = names.stream()
                .limit(NAMES_IN_LINE)
                .map(name -> '"' + escape(name).replace("\"", "\\x22") + '"')
                .collect(joining(", "));
        return names.size() > NAMES_IN_LINE ? first + " and " + (names.size() - NAMES_IN_LINE) + " more" : first;
    }
}
