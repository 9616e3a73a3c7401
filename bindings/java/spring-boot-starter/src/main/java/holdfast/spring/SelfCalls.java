// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.asm.ClassReader;
import org.springframework.asm.ClassVisitor;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.Opcodes;
import org.springframework.asm.SpringAsmInfo;
import org.springframework.asm.Type;
import org.springframework.core.BridgeMethodResolver;
import org.springframework.util.ClassUtils;
import org.springframework.util.ConcurrentReferenceHashMap;
import org.springframework.util.ReflectionUtils;

/** Finds the calls of a bean's annotated methods that do not pass its proxy, and whose callers lack the same keys. */
final class SelfCalls {
    private static final Log LOG = LogFactory.getLog(SelfCalls.class);
    private static final Map<Class<?>, List<String>> FOUND = new ConcurrentReferenceHashMap<>();

    /** The caller is null in a constructor, and in an inner class that no method encloses. */
    private record Site(String place, Method caller, Method called, List<String> arguments) {
        String describe() {
            return place + " calls " + Methods.nameOf(called) + " on the same bean, where @Locked and @Once have no "
                    + "effect; call it from another bean, or through a @Lazy field of this bean's own type";
        }
    }

    private final Class<?> type;
    /** Those of a subclass come first. */
    private final List<Method> methods;

    private final List<Site> sites = new ArrayList<>();

    private SelfCalls(Class<?> type) {
        this.type = type;
        methods = List.of(ReflectionUtils.getAllDeclaredMethods(type));
    }

    /** Returns a message for each such call. */
    static List<String> in(Class<?> type) {
        return Proxy.isProxyClass(type) ? List.of() : FOUND.computeIfAbsent(type, each -> new SelfCalls(each).find());
    }

    private List<String> find() {
        methods.stream().map(Method::getDeclaringClass).distinct().forEach(this::readWithInnerClasses);
        return sites.stream()
                .filter(site -> Methods.annotatedIn(type).contains(site.called))
                .filter(site -> !holds(site, KeyTexts.of(site.called), new HashSet<>()))
                .map(Site::describe)
                .distinct()
                .toList();
    }

    /** Tells whether each way to this site passes an annotation with these keys of the called method. */
    private boolean holds(Site site, Set<String> keys, Set<Site> path) {
        Method caller = site.caller;
        if (caller == null) return false;
        Set<String> missing = KeyTexts.withArguments(keys, site.arguments);
        missing.removeAll(KeyTexts.of(caller));
        if (missing.isEmpty() || path.contains(site)) return true;
        List<Site> entries =
                sites.stream().filter(each -> each.called.equals(caller)).toList();
        boolean isHelper = Modifier.isPrivate(caller.getModifiers()) && !entries.isEmpty();
        if (!isHelper && !isOverridden(caller)) return false;
        Set<Site> longer = new HashSet<>(path);
        longer.add(site);
        return entries.stream().allMatch(entry -> holds(entry, missing, longer));
    }

    private boolean isOverridden(Method method) {
        return !method.equals(implementationOf(method));
    }

    private Method implementationOf(Method method) {
        return BridgeMethodResolver.findBridgedMethod(ClassUtils.getMostSpecificMethod(method, type));
    }

    private void readWithInnerClasses(Class<?> owner) {
        if (owner.getClassLoader() == null) return;
        try {
            read(owner, owner);
            for (Class<?> member : owner.getNestMembers()) {
                if (member.getName().startsWith(owner.getName() + "$")) read(owner, member);
            }
        } catch (IOException | RuntimeException | LinkageError e) {
            LOG.warn("Cannot look for calls from the same bean in " + owner.getName() + ": " + e);
        }
    }

    private void read(Class<?> owner, Class<?> code) throws IOException {
        ClassVisitor visitor = new ClassVisitor(SpringAsmInfo.ASM_VERSION) {
            @Override
            public MethodVisitor visitMethod(
                    int access, String name, String descriptor, String generic, String[] thrown) {
                if ((access & (Opcodes.ACC_BRIDGE | Opcodes.ACC_STATIC)) != 0) return null;
                Method caller = code == owner
                        ? lookUp(Type.getInternalName(owner), name + descriptor)
                        : code.getEnclosingMethod();
                String place = code.getName() + "." + name + "()";
                return new CallReader(owner, code == owner, descriptor, call -> add(place, caller, call));
            }
        };
        try (InputStream file = code.getResourceAsStream(ClassUtils.getClassFileName(code))) {
            new ClassReader(file).accept(visitor, ClassReader.SKIP_DEBUG | ClassReader.EXPAND_FRAMES);
        }
    }

    private void add(String place, Method caller, CallReader.Invocation call) {
        Method named = lookUp(call.owner(), call.signature());
        if (named == null) return;
        sites.add(new Site(place, caller, call.isVirtual() ? implementationOf(named) : named, call.arguments()));
    }

    /** Returns the method that this class declares, or else any of the bean with that signature, or else null. */
    private Method lookUp(String owner, String signature) {
        Method inherited = null;
        for (Method method : methods) {
            if (!signature.startsWith(method.getName() + "(") || !signature.endsWith(Type.getMethodDescriptor(method)))
                continue;
            if (Type.getInternalName(method.getDeclaringClass()).equals(owner)) return method;
            inherited = method;
        }
        return inherited;
    }
}
