// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.springframework.asm.ClassReader;
import org.springframework.asm.ClassVisitor;
import org.springframework.asm.Handle;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.SpringAsmInfo;
import org.springframework.asm.Type;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.core.BridgeMethodResolver;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Async;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Follows the calls of an annotated method through the application's code, to choose its level on MySQL. A snapshot
 * would hide the earlier holders of a further lock, but only a level with a snapshot has gap locks. In doubt the level
 * stays, so that a conflict fails with HF_RETRY.
 */
final class Nesting extends MethodVisitor {
    private static final Pattern LOCK_CALL = Pattern.compile(
            "holdfast/(spring/TransactionLocker\\.lockIn|Store\\.as(Fair)?Lock|(SpringGuards|Jdbc)\\.(join|lockIn))");
    private static final Pattern LOCKING_READ =
            Pattern.compile("(?is)for(\\s|\\\\n)*(update|share)|in share mode|pessimistic|insert\\b.*\\bselect");
    private static final List<Propagation> SUSPENDING = List.of(Propagation.REQUIRES_NEW, Propagation.NOT_SUPPORTED);

    private final ListableBeanFactory beans;
    private final Class<?> bean;
    private final Set<String> seen = new HashSet<>();
    private boolean locksAgain;
    private boolean mayNeedGaps;

    private Nesting(ListableBeanFactory beans, Class<?> bean) {
        super(SpringAsmInfo.ASM_VERSION);
        this.beans = beans;
        this.bean = bean;
    }

    /** Tells whether the method takes a further lock in its transaction, and shows no sign of a locking read. */
    static boolean wantsReadCommitted(Method method, Class<?> bean, ListableBeanFactory beans) {
        Nesting nesting = new Nesting(beans, bean);
        try {
            nesting.read(method);
        } catch (RuntimeException | LinkageError e) {
            return false;
        }
        return nesting.locksAgain && !nesting.mayNeedGaps;
    }

    @Override
    public void visitMethodInsn(int opcode, String owner, String name, String descriptor, boolean isInterface) {
        if (LOCK_CALL.matcher(owner + "." + name).matches()) locksAgain = true;
        visitLdcInsn(name);
        if (!seen.add(owner + "." + name + descriptor) || owner.matches("(\\[|java/|org/springframework/).*")) return;
        Class<?> type = load(owner);
        if (type.isAnonymousClass() && isOfApplication(type)) read(type, ".*");
        for (Method called : ReflectionUtils.getAllDeclaredMethods(type)) {
            if (!called.getName().equals(name)
                    || !Type.getMethodDescriptor(called).equals(descriptor)) continue;
            visitLdcInsn(Arrays.toString(called.getAnnotations()));
            if (hidesStatement(called, type)) mayNeedGaps = true;
            receivers(type).forEach(receiver -> follow(called, receiver));
            return;
        }
    }

    /** Lambdas and joined texts are among the arguments. */
    @Override
    public void visitInvokeDynamicInsn(String name, String descriptor, Handle bootstrap, Object... arguments) {
        Stream.of(arguments).forEach(this::visitLdcInsn);
    }

    @Override
    public void visitLdcInsn(Object value) {
        if (value instanceof String text && LOCKING_READ.matcher(text).find()) mayNeedGaps = true;
        if (value instanceof Handle code) visitMethodInsn(0, code.getOwner(), code.getName(), code.getDesc(), false);
    }

    /** A statement in a field gets its text in a constructor, or in the initialiser of its class. */
    @Override
    public void visitFieldInsn(int opcode, String owner, String name, String descriptor) {
        visitLdcInsn(name.replace('_', ' '));
        if (descriptor.equals("Ljava/lang/String;") && isOfApplication(load(owner))) read(load(owner), "<.*");
    }

    private Class<?> load(String name) {
        return ClassUtils.resolveClassName(Type.getObjectType(name).getClassName(), bean.getClassLoader());
    }

    private Stream<Class<?>> receivers(Class<?> type) {
        return Stream.concat(Stream.of(type), typesOfBeans(type, "").map(ClassUtils::getUserClass));
    }

    private Stream<Class<?>> typesOfBeans(Class<?> type, String prefix) {
        return Stream.of(beans.getBeanNamesForType(type, true, false))
                .<Class<?>>map(name -> beans.getType(prefix + name, false))
                .filter(Objects::nonNull);
    }

    /** Such a method has its statement in a file of XML. */
    private boolean hidesStatement(Method called, Class<?> type) {
        return called.getAnnotations().length == 0
                && isOfApplication(called.getDeclaringClass())
                && typesOfBeans(type, BeanFactory.FACTORY_BEAN_PREFIX)
                        .anyMatch(factory -> factory.getSimpleName().equals("MapperFactoryBean"));
    }

    private void follow(Method called, Class<?> receiver) {
        Method method = BridgeMethodResolver.findBridgedMethod(ClassUtils.getMostSpecificMethod(called, receiver));
        Transactional own = AnnotatedElementUtils.findMergedAnnotation(method, Transactional.class);
        if (Methods.has(method, Async.class.getName()) || (own != null && SUSPENDING.contains(own.propagation())))
            return;
        if (Methods.isAnnotated(method)) locksAgain = true;
        if (isOfApplication(method.getDeclaringClass()) || Methods.isAnnotated(method)) read(method);
    }

    private boolean isOfApplication(Class<?> type) {
        return rootOf(type).equals(rootOf(bean));
    }

    /** The application's classes begin with the same package as the bean, such as com.shop. */
    private static String rootOf(Class<?> type) {
        return type.getPackageName().replaceFirst("^(\\w{1,3}\\.\\w+|\\w+).*", "$1");
    }

    private void read(Method method) {
        read(method.getDeclaringClass(), Pattern.quote(method.getName() + Type.getMethodDescriptor(method)));
    }

    private void read(Class<?> owner, String signatures) {
        if (!seen.add(owner.getName() + " " + signatures)) return;
        ClassVisitor finder = new ClassVisitor(api) {
            @Override
            public MethodVisitor visitMethod(
                    int access, String name, String descriptor, String generic, String[] thrown) {
                return (name + descriptor).matches(signatures) ? Nesting.this : null;
            }
        };
        try (InputStream file = owner.getResourceAsStream(ClassUtils.getClassFileName(owner))) {
            new ClassReader(file).accept(finder, ClassReader.SKIP_DEBUG | ClassReader.SKIP_FRAMES);
        } catch (IOException e) {
            mayNeedGaps = true;
        }
    }
}
