// SPDX-License-Identifier: MIT
package holdfast.spring.internal.selfcalls;

import java.util.List;

/** A call in a method's code. A lambda or a method reference is one too, with its captured values as arguments. */
final class Invocation {
    /** Where the called code runs. A later constant promises less. */
    enum Setting {
        IN_TRANSACTION,
        ON_THIS_THREAD,
        ANYWHERE
    }

    final String owner;
    final String signature;
    final boolean isVirtual;
    /** Null for a static method. */
    final String receiver;

    final List<String> arguments;
    boolean mayRepeat;
    private Setting setting;

    Invocation(String owner, String signature, boolean isVirtual, String receiver, List<String> arguments) {
        this.owner = owner;
        this.signature = signature;
        this.isVirtual = isVirtual;
        this.receiver = receiver;
        this.arguments = arguments;
    }

    void runIn(Setting next) {
        if (setting == null || next.compareTo(setting) > 0) setting = next;
    }

    /** A lambda that is only stored or returned may run anywhere. */
    Setting setting() {
        return setting == null ? Setting.ANYWHERE : setting;
    }
}
