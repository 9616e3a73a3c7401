// SPDX-License-Identifier: MIT

import holdfast.Store;

/** Prints the metrics of a store that has only been opened. */
class AgentMetrics {
    public static void main(String[] arguments) {
        try (Store store = Store.open("memory:")) {
            System.out.print(store.metrics());
        }
    }
}
