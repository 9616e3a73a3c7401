// SPDX-License-Identifier: MIT
package holdfast.spring.internal.selfcalls;

import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.springframework.asm.ClassReader;
import org.springframework.asm.ClassVisitor;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.Opcodes;
import org.springframework.asm.SpringAsmInfo;
import org.springframework.asm.Type;
import org.springframework.core.BridgeMethodResolver;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** The code of a bean's class, with that of its superclasses, its inner classes and the static helpers that it uses. */
final class BeanCode {

    /** The method is null in a constructor, and in any class that the bean does not extend. */
    record Body(Class<?> owner, String name, Method method, List<Invocation> calls) {
        String place() {
            return owner.getName() + "." + name + "()";
        }
    }

    private final Class<?> type;
    private final Map<String, Method> methods = new HashMap<>();
    private final Map<String, Method> bySignature = new HashMap<>();
    private final Map<String, Body> bodies = new LinkedHashMap<>();
    private final Set<Class<?>> readClasses = new HashSet<>();
    /** For each field, whether all its assignments store the bean itself. */
    private final Map<String, Boolean> storesBean = new HashMap<>();

    BeanCode(Class<?> type) {
        this.type = type;
        List<Method> all = List.of(ReflectionUtils.getAllDeclaredMethods(type));
        for (Method method : all) {
            methods.put(idOf(method.getDeclaringClass(), signatureOf(method)), method);
            bySignature.put(signatureOf(method), method);
        }
        readWithInnerClasses(type);
        all.stream().map(Method::getDeclaringClass).distinct().forEach(this::readWithInnerClasses);
    }

    List<Body> bodies() {
        return new ArrayList<>(bodies.values());
    }

    /** A field with an annotation may get the proxy injected, whatever its first value. */
    boolean isBean(String value) {
        if (!storesBean.getOrDefault(value, false)) return CallReader.BEAN.equals(value);
        Field field = ReflectionUtils.findField(type, value.substring(value.lastIndexOf('.') + 1));
        return field != null && field.getAnnotations().length == 0;
    }

    /** Returns what a static call or a call on the bean runs, or null if that is unknown. */
    Body targetOf(Invocation call) {
        String id = call.owner + "." + call.signature;
        if (call.receiver == null) {
            if (!bodies.containsKey(id)) readHelper(call.owner);
            if (bodies.containsKey(id)) return bodies.get(id);
        }
        Method named = methods.getOrDefault(id, bySignature.get(call.signature));
        if (named == null) return null;
        Method called = call.isVirtual ? implementationOf(named) : named;
        return bodies.get(idOf(called.getDeclaringClass(), signatureOf(called)));
    }

    boolean isOverridden(Method method) {
        return !method.equals(implementationOf(method));
    }

    private Method implementationOf(Method method) {
        return BridgeMethodResolver.findBridgedMethod(ClassUtils.getMostSpecificMethod(method, type));
    }

    private void readHelper(String name) {
        String className = Type.getObjectType(name).getClassName();
        if (!ClassUtils.isPresent(className, type.getClassLoader())) return;
        read(type, ClassUtils.resolveClassName(className, type.getClassLoader()));
    }

    private void readWithInnerClasses(Class<?> owner) {
        read(owner, owner);
        for (Class<?> member : owner.getNestMembers()) {
            if (member.getName().startsWith(owner.getName() + "$") && !member.isAssignableFrom(type))
                read(owner, member);
        }
    }

    private void read(Class<?> bean, Class<?> code) {
        if (code.getClassLoader() == null || !readClasses.add(code)) return;
        try (InputStream file = code.getResourceAsStream(ClassUtils.getClassFileName(code))) {
            new ClassReader(file).accept(visitorOf(bean, code), ClassReader.SKIP_DEBUG | ClassReader.EXPAND_FRAMES);
        } catch (IOException | RuntimeException | LinkageError e) {
            throw unreadable(code.getName(), e);
        }
    }

    static IllegalStateException unreadable(String name, Throwable cause) {
        String text = "cannot look for calls from the same bean in " + name + ", because its class file "
                + "is unreadable; check those calls yourself, and set holdfast.check-self-calls=false";
        return new IllegalStateException(text, cause);
    }

    private ClassVisitor visitorOf(Class<?> bean, Class<?> code) {
        String instance = code == bean ? CallReader.BEAN : CallReader.UNKNOWN;
        return new ClassVisitor(SpringAsmInfo.ASM_VERSION) {
            @Override
            public MethodVisitor visitMethod(
                    int access, String name, String descriptor, String generic, String[] thrown) {
                if ((access & Opcodes.ACC_BRIDGE) != 0) return null;
                String receiver = (access & Opcodes.ACC_STATIC) != 0 ? null : instance;
                CallReader reader = new CallReader(bean, receiver, descriptor, BeanCode.this::noteAssignment);
                String id = idOf(code, name + descriptor);
                bodies.put(id, new Body(code, name, methods.get(id), reader.calls));
                return reader;
            }
        };
    }

    private void noteAssignment(String field, String value) {
        storesBean.merge(field, value.equals(CallReader.BEAN), Boolean::logicalAnd);
    }

    private static String idOf(Class<?> owner, String signature) {
        return Type.getInternalName(owner) + "." + signature;
    }

    private static String signatureOf(Method method) {
        return method.getName() + Type.getMethodDescriptor(method);
    }
}
