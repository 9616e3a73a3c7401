// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

/** Who has begun a transaction, which decides how its locks are proved before the commit. */
public enum TransactionOwner {
    /** The application, which may have set savepoints before the first lock. */
    CALLER,
    /** A call with only transaction locks, which are the transaction's first step. */
    HOLDFAST,
    /** A call whose {@link OwnedScope} has a proof of its own. */
    SCOPE
}
