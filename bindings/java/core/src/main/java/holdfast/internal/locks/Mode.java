// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.Holder;

/** The ways in which a thread can own a name. */
public enum Mode {
    MUTEX("mutex", Holder.Mode.EXCLUSIVE),
    READ("reader", Holder.Mode.SHARED),
    WRITE("writer", Holder.Mode.EXCLUSIVE);

    /** The agent's request. */
    final String op;

    /** How the store lists such a holder. */
    public final Holder.Mode listed;

    Mode(String op, Holder.Mode listed) {
        this.op = op;
        this.listed = listed;
    }
}
