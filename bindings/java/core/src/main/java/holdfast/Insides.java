// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.bridge.Bridge;

/** The bridge's end in this package. The bridge initializes it. */
final class Insides {
    static {
        Bridge.open(new Bridge.Doors(
                store -> store.client,
                grant -> grant.state,
                codec -> codec.encoding,
                option -> option.member,
                Option::new));
    }

    private Insides() {}
}
