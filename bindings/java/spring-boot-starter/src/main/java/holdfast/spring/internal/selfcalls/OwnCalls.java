// SPDX-License-Identifier: MIT
package holdfast.spring.internal.selfcalls;

import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.Attributes;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.CodeModel;
import java.lang.classfile.MethodModel;
import java.lang.classfile.Opcode;
import java.lang.classfile.instruction.InvokeDynamicInstruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.constant.ConstantDesc;
import java.lang.constant.DirectMethodHandleDesc;
import java.lang.reflect.AccessFlag;
import java.lang.reflect.Method;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.springframework.asm.Type;
import org.springframework.util.ClassUtils;

/**
 * For a bean with coroutines, whose receivers {@link SelfCalls} cannot follow: finds the methods that its class, its
 * supertypes and their inner classes call on any object of the bean's types.
 */
public final class OwnCalls {
    /** Kotlin calls a method through one with this suffix to fill in default arguments. */
    private static final String WITH_DEFAULTS = "$default";

    private final Class<?> type;
    private final Set<String> ownTypes = new HashSet<>();
    private final Set<String> readClasses = new HashSet<>();
    /** The names of the called methods. Overloads count as one, since a bridge may lead from one to another. */
    private final Set<String> called = new HashSet<>();

    private OwnCalls(Class<?> type) {
        this.type = type;
        addWithSupertypes(type);
        ownTypes.forEach(this::read);
    }

    /** Returns those of the methods that the bean's own code may call. */
    public static List<Method> in(Class<?> type, List<Method> methods) {
        Set<String> called = new OwnCalls(type).called;
        return methods.stream()
                .filter(method ->
                        called.contains(method.getName()) || called.contains(method.getName() + WITH_DEFAULTS))
                .toList();
    }

    private void addWithSupertypes(Class<?> own) {
        if (own == null || own.getClassLoader() == null || !ownTypes.add(Type.getInternalName(own))) return;
        addWithSupertypes(own.getSuperclass());
        for (Class<?> each : own.getInterfaces()) addWithSupertypes(each);
    }

    private void read(String name) {
        if (!readClasses.add(name)) return;
        ClassModel code = parse(name);
        code.methods().stream().filter(method -> !isForwarder(method)).forEach(this::noteCalls);
        code.findAttribute(Attributes.innerClasses()).stream()
                .flatMap(attribute -> attribute.classes().stream())
                .map(inner -> inner.innerClass().asInternalName())
                .filter(inner -> inner.startsWith(name + "$"))
                .forEach(this::read);
    }

    /** Such a method passes on a call of its receiver, which may be the proxy. */
    private static boolean isForwarder(MethodModel method) {
        return method.flags().has(AccessFlag.BRIDGE)
                || method.methodName().stringValue().endsWith(WITH_DEFAULTS);
    }

    private void noteCalls(MethodModel method) {
        method.code().stream().flatMap(CodeModel::elementStream).forEach(element -> {
            switch (element) {
                case InvokeInstruction call
                when !isCallOfSuper(call, method) ->
                    note(call.owner().asInternalName(), call.name().stringValue());
                case InvokeDynamicInstruction lambda -> lambda.bootstrapArgs().forEach(this::noteReference);
                default -> {}
            }
        });
    }

    private static boolean isCallOfSuper(InvokeInstruction call, MethodModel caller) {
        String name = caller.methodName().stringValue().replace("$suspendImpl", "");
        return call.opcode() == Opcode.INVOKESPECIAL && call.name().equalsString(name);
    }

    private void noteReference(ConstantDesc argument) {
        if (!(argument instanceof DirectMethodHandleDesc method)) return;
        note(Type.getType(method.owner().descriptorString()).getInternalName(), method.methodName());
    }

    private void note(String owner, String name) {
        if (ownTypes.contains(owner)) called.add(name);
    }

    private ClassModel parse(String name) {
        try (InputStream file = type.getResourceAsStream("/" + name + ClassUtils.CLASS_FILE_SUFFIX)) {
            return ClassFile.of().parse(file.readAllBytes());
        } catch (IOException | RuntimeException e) {
            throw BeanCode.unreadable(name.replace('/', '.'), e);
        }
    }
}
