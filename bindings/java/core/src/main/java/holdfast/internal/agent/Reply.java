// SPDX-License-Identifier: MIT
package holdfast.internal.agent;

import static java.util.stream.Collectors.toMap;

import holdfast.HoldfastException;
import holdfast.internal.values.Json;
import java.util.List;
import java.util.Map;

/** One line of the agent, or an object within it. */
public record Reply(Map<String, Object> members) {
    static final Reply CLOSED = failure("HF_ECLOSED", "the store was closed");

    /** Throws a RuntimeException if the line is not an object. */
    @SuppressWarnings("unchecked")
    static Reply parse(String line) {
        if (!line.startsWith("{")) throw new IllegalArgumentException(line);
        return new Reply((Map<String, Object>) new Json(line).value);
    }

    public static Reply failure(String status, String text) {
        return new Reply(Map.of("status", status, "text", text));
    }

    public boolean is(String status) {
        return status.equals(text("status"));
    }

    public boolean has(String name) {
        return members.containsKey(name);
    }

    /** Returns null for a missing member. */
    public String text(String name) {
        return (String) members.get(name);
    }

    /** Returns 0 for a missing member. */
    public long number(String name) {
        return members.get(name) instanceof Long number ? number : 0;
    }

    @SuppressWarnings("unchecked")
    public <T> List<T> list(String name) {
        return (List<T>) members.getOrDefault(name, List.of());
    }

    /** Returns the new {@code valid} of each grant in the reply to a ping, by the grant's id. */
    Map<Long, Long> grants() {
        List<List<Long>> pairs = list("grants");
        return pairs.stream().collect(toMap(pair -> pair.get(0), pair -> pair.get(1)));
    }

    /** Throws any other status than HF_OK, with the consequence appended to its text. */
    public void requireOk(String consequence) {
        if (!is("HF_OK")) throw HoldfastException.of(text("status"), text("text") + consequence);
    }
}
