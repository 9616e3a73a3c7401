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
import java.lang.reflect.AccessibleObject;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Lets Holdfast's other modules get from the public classes to their insides. It reads their private fields, because a
 * public method would become a part of the API.
 */
public final class Bridge {
    private static final Field CLIENT;
    private static final Field STATE;
    private static final Field ENCODING;
    private static final Field MEMBER;
    private static final Constructor<Option> OPTION;

    static {
        try {
            CLIENT = Store.class.getDeclaredField("client");
            STATE = Grant.class.getDeclaredField("state");
            ENCODING = Codec.class.getDeclaredField("encoding");
            MEMBER = Option.class.getDeclaredField("member");
            OPTION = Option.class.getDeclaredConstructor(String.class, Object.class);
            AccessibleObject.setAccessible(new AccessibleObject[] {CLIENT, STATE, ENCODING, MEMBER, OPTION}, true);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("Holdfast's jar is damaged", e);
        }
    }

    private Bridge() {}

    public static StoreClient clientOf(Store store) {
        return StoreClient.orStandIn(read(CLIENT, store));
    }

    /** Returns null for a test's mock. */
    public static GrantState stateOf(Grant grant) {
        return read(STATE, grant);
    }

    public static <T> Encoding<T> encodingOf(Codec<T> codec) {
        return read(ENCODING, codec);
    }

    public static Map<String, Object> membersOf(Option... options) {
        Map<String, Object> members = new HashMap<>();
        for (Option each : options) Options.add(members, read(MEMBER, each));
        return members;
    }

    /** Returns an option with which a call of {@code SpringTransactions} takes these transaction locks first. */
    public static Option lockFirst(List<String> names) {
        return option(Options.LOCK_IN, names.toArray(String[]::new));
    }

    /** Returns an option for one of the members of {@link Options}. */
    public static Option option(String name, Object value) {
        try {
            return OPTION.newInstance(name, value);
        } catch (ReflectiveOperationException e) {
            throw new AssertionError(e);
        }
    }

    @SuppressWarnings("unchecked")
    private static <T> T read(Field field, Object owner) {
        try {
            return (T) field.get(owner);
        } catch (IllegalAccessException e) {
            throw new AssertionError(e);
        }
    }
}
