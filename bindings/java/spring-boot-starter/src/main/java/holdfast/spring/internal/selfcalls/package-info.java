// SPDX-License-Identifier: MIT
/**
 * The starter's check for calls that miss a bean's proxy. It is no API for applications.
 *
 * <p>The check is frozen: it learns no further patterns of code. An application that it misjudges sets
 * {@code holdfast.check-self-calls=false}, and a protected table stops the calls that it overlooks.
 */
package holdfast.spring.internal.selfcalls;
