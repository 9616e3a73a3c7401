// SPDX-License-Identifier: MIT
package holdfast.internal.spring.thread;

import java.lang.StackWalker.StackFrame;
import java.lang.System.Logger.Level;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/** Finds the place in the application that a message is about, and warns once of each. */
public final class SpringWarnings {
    private final Set<String> seen = ConcurrentHashMap.newKeySet();

    public void warn(String text) {
        if (seen.add(text)) System.getLogger("holdfast").log(Level.WARNING, text);
    }

    public static String caller() {
        return StackWalker.getInstance()
                .walk(frames -> frames.filter(SpringWarnings::isOfApplication).findFirst())
                .map(StackFrame::toString)
                .orElse("a thread");
    }

    private static boolean isOfApplication(StackFrame frame) {
        String name = frame.getClassName();
        return !name.contains("$$SpringCGLIB$$")
                && Stream.of("holdfast.", "org.springframework.", "java.", "jdk.", "io.seata.", "org.apache.seata.")
                        .noneMatch(name::startsWith);
    }
}
