// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.util.Locale;
import java.util.Set;

/** This machine's system and processor, in the words of a release's files. */
public final class Platform {
    private static final Set<String> RELEASED =
            Set.of("linux-x86_64", "linux-aarch64", "windows-x86_64", "macos-aarch64", "macos-x86_64");

    /** The classifier of the jar with this machine's agent, such as macos-aarch64. */
    public static final String CLASSIFIER = classifierOf(System.getProperty("os.name"), System.getProperty("os.arch"));

    public static final boolean IS_WINDOWS = CLASSIFIER.startsWith("windows-");
    public static final boolean HAS_RELEASED_AGENT = RELEASED.contains(CLASSIFIER);

    private Platform() {}

    /** Java calls the systems Linux, Mac OS X, and Windows 11 or Windows Server 2022. */
    static String classifierOf(String osName, String osArch) {
        String firstWord = osName.split(" ")[0].toLowerCase(Locale.ROOT);
        String system = firstWord.equals("mac") ? "macos" : firstWord;
        return system + "-" + osArch.replace("amd64", "x86_64");
    }
}
