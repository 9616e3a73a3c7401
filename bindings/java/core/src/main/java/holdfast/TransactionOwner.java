// SPDX-License-Identifier: MIT
package holdfast;

/** Who has begun a transaction, which decides how its locks are proved before the commit. */
enum TransactionOwner {
    /** The application, whose work may roll back as its last step. */
    CALLER,
    /** A call with only transaction locks, whose work must not end the transaction. */
    HOLDFAST,
    /** A call whose {@link OwnedScope} has a proof of its own. */
    SCOPE
}
