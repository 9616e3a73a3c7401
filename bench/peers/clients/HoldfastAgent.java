// SPDX-License-Identifier: MIT
//
// Holdfast's Java client, as a re-entrant Lock.

import holdfast.Store;

public class HoldfastAgent implements Agent.Library {
    private Store store;

    @Override
    public String open(String url) {
        store = Store.open(url);
        return "-";
    }

    @Override
    public Agent.Owner owner(String name) {
        return Agent.Owner.of(store.asLock(name));
    }

    public static void main(String[] args) throws Exception {
        Agent.run(new HoldfastAgent());
    }
}
