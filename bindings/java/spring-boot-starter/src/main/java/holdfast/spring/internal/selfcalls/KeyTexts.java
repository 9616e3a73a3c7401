// SPDX-License-Identifier: MIT
package holdfast.spring.internal.selfcalls;

import java.lang.reflect.Method;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.springframework.core.DefaultParameterNameDiscoverer;

/** The keys of a method in a form that can be compared with those of its caller, such as "'order:'+#p0.id". */
final class KeyTexts {
    private static final Pattern TOKEN = Pattern.compile("'[^']*'|\\s+|#\\w+|\\w+\\(\\)");

    private KeyTexts() {}

    static Set<String> of(Set<String> keys, Method method) {
        String[] names = new DefaultParameterNameDiscoverer().getParameterNames(method);
        return rewrite(keys, token -> normalize(token, names == null ? List.of() : List.of(names)));
    }

    /** Expresses a method's keys in the parameters of a caller that passes these arguments. */
    static Set<String> withArguments(Set<String> keys, List<String> arguments) {
        return rewrite(keys, token -> {
            if (!token.matches("#p\\d+")) return token;
            int index = Integer.parseInt(token.substring(2));
            return index < arguments.size() ? arguments.get(index) : CallReader.UNKNOWN;
        });
    }

    static String withArguments(String value, List<String> arguments) {
        return withArguments(Set.of(value), arguments).iterator().next();
    }

    private static String normalize(String token, List<String> parameters) {
        if (token.endsWith("()")) return CallReader.propertyOf(token.replace("()", ""));
        if (!token.startsWith("#")) return token.strip();
        int index = parameters.indexOf(token.substring(1));
        return index >= 0 ? "#p" + index : token.replaceFirst("^#a(?=\\d+$)", "#p");
    }

    private static Set<String> rewrite(Set<String> keys, Function<String, String> change) {
        return keys.stream()
                .map(key ->
                        TOKEN.matcher(key).replaceAll(token -> Matcher.quoteReplacement(change.apply(token.group()))))
                .collect(Collectors.toCollection(HashSet::new));
    }
}
