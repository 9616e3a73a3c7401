// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.reflect.Type;
import org.springframework.core.ResolvableType;

/** What the starter's own mappers share. */
interface JacksonJson extends ResultJson {
    /** Returns why no JSON can become a value of this type, or null. Jackson tells that from JSON that does not fit. */
    default String whyUnreadable(Type type) {
        Class<?> plain = ResolvableType.forType(type).toClass();
        if (plain.isAssignableFrom(String.class)) return null; // Jackson reads a text as any type that can hold one
        try {
            read("{}", type);
            return null;
        } catch (Exception e) {
            boolean isOfType = e.getClass().getSimpleName().equals("InvalidDefinitionException");
            return isOfType ? e.getMessage().lines().findFirst().orElse("") : null;
        }
    }
}
