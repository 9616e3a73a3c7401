// SPDX-License-Identifier: MIT
import holdfast.Store;

/** Takes the place of ../worker/NewForm.java for a release in which Holdfast cannot run the transaction. */
record NewForm(Library library, Store store) {
    String transact(Call call) {
        throw missing();
    }

    String install() {
        throw missing();
    }

    String prune() {
        throw missing();
    }

    private static RuntimeException missing() {
        return new UnsupportedOperationException("this release has only the command joined");
    }
}
