// SPDX-License-Identifier: MIT
package holdfast.internal.bridge;

import holdfast.Codec;
import holdfast.Grant;
import holdfast.Option;
import holdfast.Store;
import holdfast.internal.locks.GrantState;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.values.Encoding;
import holdfast.internal.values.Options;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiFunction;
import java.util.function.Function;

/** Lets Holdfast's other modules get from the public classes to their insides, with no public method in the API. */
public final class Bridge {
    private static Doors doors;

    /** What only the package {@code holdfast} can do. */
    public record Doors(
            Function<Store, StoreClient> client,
            Function<Grant, GrantState> state,
            Function<Codec<?>, Encoding<?>> encoding,
            Function<Option, Map.Entry<String, Object>> member,
            BiFunction<String, Object, Option> option) {}

    static {
        try {
            Class.forName("holdfast.Insides");
        } catch (ClassNotFoundException e) {
            throw new LinkageError("Holdfast's jar is damaged", e);
        }
    }

    private Bridge() {}

    /** The initializer of {@code Insides} calls it. */
    public static void open(Doors all) {
        doors = all;
    }

    public static StoreClient clientOf(Store store) {
        return StoreClient.orStandIn(doors.client.apply(store));
    }

    /** Returns null for a test's mock. */
    public static GrantState stateOf(Grant grant) {
        return doors.state.apply(grant);
    }

    @SuppressWarnings("unchecked")
    public static <T> Encoding<T> encodingOf(Codec<T> codec) {
        return (Encoding<T>) doors.encoding.apply(codec);
    }

    public static Map<String, Object> membersOf(Option... options) {
        Map<String, Object> members = new HashMap<>();
        for (Option each : options) Options.add(members, doors.member.apply(each));
        return members;
    }

    /** Returns an option with which a call of {@code SpringTransactions} takes these transaction locks first. */
    public static Option lockFirst(List<String> names) {
        return option(Options.LOCK_IN, names.toArray(String[]::new));
    }

    /** Returns an option for one of the members of {@link Options}. */
    public static Option option(String name, Object value) {
        return doors.option.apply(name, value);
    }
}
