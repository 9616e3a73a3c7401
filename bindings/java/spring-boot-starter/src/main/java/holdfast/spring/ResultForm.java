// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Codec;
import holdfast.internal.bridge.Bridge;
import java.lang.reflect.Type;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * How the results of one method are stored.
 *
 * @param wrap turns what the method returns into a value of the codec
 * @param unwrap is the reverse
 */
record ResultForm<T>(Codec<T> codec, Function<Object, T> wrap, Function<T, Object> unwrap) {
    static boolean needsJson(Type type) {
        return type != void.class && type != String.class;
    }

    /** The supplier is asked only if the type needs JSON. */
    static ResultForm<?> of(Type type, boolean returnsCopy, Supplier<ResultJson> json) {
        if (type == void.class) return new ResultForm<>(Codec.BYTES, none -> new byte[0], bytes -> null);
        if (type == String.class) return new ResultForm<>(Codec.TEXT, String.class::cast, text -> text);
        return returnsCopy ? ofCopy(type, json.get()) : ofJson(type, json.get());
    }

    /** Throws HF_EINVALID unless the result can be stored. */
    void check(String key, Object result) {
        Bridge.encodingOf(codec).encode(key, wrap.apply(result));
    }

    private static ResultForm<Result> ofCopy(Type type, ResultJson json) {
        Codec<Result> codec = Codec.jsonCopy(result -> json.write(result.value), text -> read(json, type, text));
        return new ResultForm<>(codec, Result::new, Result::value);
    }

    private static ResultForm<Result> ofJson(Type type, ResultJson json) {
        Codec<Result> codec = Codec.json(result -> write(json, type, result.value), text -> read(json, type, text));
        return new ResultForm<>(codec, Result::new, Result::value);
    }

    private static String write(ResultJson json, Type type, Object value) throws Exception {
        String text = json.write(value);
        String difference = SameValue.findDifference(value, json.read(text, type));
        if (difference == null) return text;
        throw new IllegalArgumentException(difference + " would not come back the same from the JSON of a "
                + type.getTypeName() + "; give @Once json = true, so that every caller gets the decoded copy");
    }

    private static Result read(ResultJson json, Type type, String text) throws Exception {
        Object value = json.read(text, type);
        if (value == null && type instanceof Class<?> plain && plain.isPrimitive()) {
            throw new IllegalArgumentException("it is null, but the method returns " + type);
        }
        return new Result(value);
    }

    /** Gives any result the equals() that a codec needs. */
    private record Result(Object value) {
        @Override
        public boolean equals(Object other) {
            return other instanceof Result result && SameValue.test(value, result.value);
        }

        @Override
        public int hashCode() {
            return 0;
        }
    }
}
