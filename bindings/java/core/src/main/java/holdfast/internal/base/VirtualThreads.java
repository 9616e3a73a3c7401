// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.lang.reflect.Method;

/** Recognizes virtual threads, in code that must also run on Java 17. */
public final class VirtualThreads {
    private static final boolean CAN_EXIST = Runtime.version().feature() >= 19;

    /** Null if the JVM lacks the method or hides it, as a native image may. */
    private static final Method IS_VIRTUAL = findIsVirtual();

    private VirtualThreads() {}

    private static Method findIsVirtual() {
        try {
            return Thread.class.getMethod("isVirtual");
        } catch (NoSuchMethodException e) {
            return null;
        }
    }

    /** Tells whether the calling thread is virtual. If the JVM does not say, the safe answer is yes. */
    public static boolean isCurrent() {
        try {
            return IS_VIRTUAL == null ? CAN_EXIST : (Boolean) IS_VIRTUAL.invoke(Thread.currentThread());
        } catch (ReflectiveOperationException e) {
            return true;
        }
    }
}
