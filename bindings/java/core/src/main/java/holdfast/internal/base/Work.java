// SPDX-License-Identifier: MIT
package holdfast.internal.base;

/** Code that may throw a checked exception, such as the application's work. */
public interface Work<T, E extends Exception> {
    T run() throws E;

    /** Such code with an argument. */
    interface With<A, T, E extends Exception> {
        T run(A argument) throws E;
    }
}
