// SPDX-License-Identifier: MIT
package holdfast.internal.spring.sessions;

/** Holdfast's last statement before the commit. */
public interface LastStep {
    /** If {@code isLast} is false, code of the application may still follow. */
    void run(boolean isLast);
}
