// SPDX-License-Identifier: MIT
package holdfast.spring.internal.selfcalls;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.io.InputStream;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.springframework.util.ClassUtils;

/** Finds the code that stands between a method's own calls that lock and unlock a {@code ThreadLock}. */
public final class ThreadLocks {
    private static final String THREAD_LOCK = "holdfast/ThreadLock";

    private ThreadLocks() {}

    /** Tells whether the class or a superclass names that type. It is much cheaper than the search for calls. */
    public static boolean areIn(Class<?> type) {
        if (type == null || type.getClassLoader() == null) return false;
        try (InputStream file = type.getResourceAsStream(ClassUtils.getClassFileName(type))) {
            boolean isNamed = file != null && new String(file.readAllBytes(), ISO_8859_1).contains(THREAD_LOCK);
            return isNamed || areIn(type.getSuperclass());
        } catch (IOException e) {
            return true; // the search reports the file
        }
    }

    /** Returns those calls of one method that follow a lock, and precede the next unlock. */
    static Set<Invocation> callsUnderLock(List<Invocation> calls) {
        Set<Invocation> found = new HashSet<>();
        if (calls.stream().anyMatch(call -> call.signature.equals("lockOnly()Lholdfast/Option;"))) return found;
        boolean makesLock = calls.stream().anyMatch(call -> call.signature.endsWith(")L" + THREAD_LOCK + ";"));
        boolean isLocked = false;
        for (Invocation call : calls) {
            boolean isOfLock = call.owner.equals(THREAD_LOCK)
                    || (makesLock && call.owner.equals("java/util/concurrent/locks/Lock"));
            if (isOfLock && call.signature.matches("(lock|tryLock).*")) isLocked = true;
            else if (isOfLock && call.signature.startsWith("unlock")) isLocked = false;
            else if (isLocked) found.add(call);
        }
        return found;
    }
}
