// SPDX-License-Identifier: MIT
package holdfast.spring;

/**
 * Keeps the tenants' locks and marks apart. If the application has a bean of this type, its text comes between
 * {@code holdfast.prefix} and each key of {@link Locked} and {@link Once}.
 */
@FunctionalInterface
public interface TenantPrefix {
    /**
     * Returns the prefix of the calling thread's tenant. It is asked once in each call, before the lock is taken.
     *
     * @return a text such as {@code "acme/"}, or an empty one for work of no tenant. Null fails the call with
     *     {@link IllegalArgumentException}
     */
    String current();
}
