// SPDX-License-Identifier: MIT
package holdfast.spring.internal.selfcalls;

import static org.springframework.asm.Opcodes.*;

import holdfast.spring.internal.selfcalls.Invocation.Setting;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.regex.Pattern;
import org.springframework.asm.Handle;
import org.springframework.asm.Label;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.SpringAsmInfo;
import org.springframework.asm.Type;
import org.springframework.util.StringUtils;

/**
 * Reads the code of one method, and lists its calls and its assignments to fields. It follows the operand stack,
 * and describes each value as a key would, such as "#p0.id".
 */
final class CallReader extends MethodVisitor {
    static final String BEAN = "this";
    static final String UNKNOWN = "?";

    private static final Pattern GETTER = Pattern.compile("^(get|is)(?=[A-Z])");
    private static final Pattern BOXING = Pattern.compile("java/lang/(Long|Integer)\\.(valueOf|longValue|intValue)");

    final List<Invocation> calls = new ArrayList<>();

    private final String beanDescriptor;
    private final BiConsumer<String, String> assignments;
    private final Map<String, Invocation> lambdas = new HashMap<>();
    private final List<Invocation> inStreams = new ArrayList<>();
    private boolean hasParallelStream;
    /** How many calls precede each label that has been passed. */
    private final Map<Label, Integer> positions = new HashMap<>();

    private final Map<Integer, String> locals = new HashMap<>();
    /** A long or a double takes two entries. */
    private final List<String> stack = new ArrayList<>();
    /** Where the branches of an expression such as "a ? b : c" meet, so that its value is unknown. */
    private final Set<Label> choices = new HashSet<>();

    /** The receiver is {@link #BEAN}, or {@link #UNKNOWN} in an inner class of the bean, or null in a static method. */
    CallReader(Class<?> bean, String receiver, String descriptor, BiConsumer<String, String> assignments) {
        super(SpringAsmInfo.ASM_VERSION);
        beanDescriptor = Type.getDescriptor(bean);
        this.assignments = assignments;
        if (receiver != null) locals.put(0, receiver);
        nameParameters(Type.getArgumentTypes(descriptor));
    }

    private void nameParameters(Type[] parameters) {
        int slot = locals.size();
        for (int i = 0; i < parameters.length; i++) {
            locals.put(slot, "#p" + i);
            slot += parameters[i].getSize();
        }
    }

    @Override
    public void visitMethodInsn(int opcode, String owner, String name, String descriptor, boolean isInterface) {
        List<String> arguments = popArguments(descriptor);
        String receiver = opcode == INVOKESTATIC ? null : pop(1);
        Invocation call = new Invocation(owner, name + descriptor, opcode != INVOKESPECIAL, receiver, arguments);
        call.runIn(Setting.ON_THIS_THREAD);
        calls.add(call);
        passLambdas(call, owner + "." + name, Type.getArgumentTypes(descriptor));
        hasParallelStream |= name.equals("parallel") || name.equals("parallelStream");
        String result = receiver != null && arguments.isEmpty() ? receiver + "." + propertyOf(name) : UNKNOWN;
        if (BOXING.matcher(owner + "." + name).matches()) result = arguments.isEmpty() ? receiver : arguments.get(0);
        push(result, Type.getReturnType(descriptor).getSize());
    }

    private void passLambdas(Invocation call, String method, Type[] parameters) {
        passLambda(call.receiver, method, Setting.ON_THIS_THREAD);
        for (int i = 0; i < parameters.length; i++) {
            String argument = call.arguments.get(i);
            if (lambdas.containsKey(argument)) passLambda(argument, method, Callbacks.settingOf(method, parameters[i]));
        }
    }

    private void passLambda(String value, String method, Setting setting) {
        Invocation lambda = lambdas.get(value);
        if (lambda == null) return;
        lambda.runIn(setting);
        lambda.mayRepeat |= Callbacks.mayRepeat(method);
        if (method.startsWith("java/util/stream/")) inStreams.add(lambda);
    }

    @Override
    public void visitEnd() {
        if (hasParallelStream) inStreams.forEach(lambda -> lambda.runIn(Setting.ANYWHERE));
    }

    static String propertyOf(String getter) {
        return StringUtils.uncapitalize(GETTER.matcher(getter).replaceFirst(""));
    }

    @Override
    public void visitInvokeDynamicInsn(String name, String descriptor, Handle bootstrap, Object... constants) {
        List<String> captured = popArguments(descriptor);
        boolean isLambda = bootstrap.getOwner().equals("java/lang/invoke/LambdaMetafactory") && !captured.isEmpty();
        push(
                isLambda ? addLambda((Handle) constants[1], captured) : UNKNOWN,
                Type.getReturnType(descriptor).getSize());
    }

    /** Returns a description of the lambda's value. */
    private String addLambda(Handle target, List<String> captured) {
        String receiver = target.getTag() == H_INVOKESTATIC ? null : captured.get(0);
        List<String> arguments = captured.subList(receiver == null ? 0 : 1, captured.size());
        Invocation lambda =
                new Invocation(target.getOwner(), target.getName() + target.getDesc(), true, receiver, arguments);
        String value = UNKNOWN + calls.size();
        calls.add(lambda);
        lambdas.put(value, lambda);
        return value;
    }

    @Override
    public void visitFieldInsn(int opcode, String owner, String name, String descriptor) {
        int size = Type.getType(descriptor).getSize();
        switch (opcode) {
            case GETSTATIC -> push(owner + "." + name, size);
            case PUTSTATIC -> assignments.accept(owner + "." + name, pop(size));
            case PUTFIELD -> {
                String value = pop(size);
                assignments.accept(pop(1) + "." + name, value);
            }
            default -> {
                String field = pop(1) + "." + name;
                push(name.startsWith("this$") && descriptor.equals(beanDescriptor) ? BEAN : field, size);
            }
        }
    }

    @Override
    public void visitVarInsn(int opcode, int slot) {
        int size = opcode == LLOAD || opcode == DLOAD || opcode == LSTORE || opcode == DSTORE ? 2 : 1;
        if (opcode <= ALOAD) push(locals.getOrDefault(slot, UNKNOWN), size);
        else locals.merge(slot, pop(size), (earlier, value) -> earlier.equals(value) ? value : UNKNOWN);
    }

    @Override
    public void visitIincInsn(int slot, int increment) {
        locals.put(slot, UNKNOWN);
    }

    @Override
    public void visitInsn(int opcode) {
        switch (opcode) {
            case NOP, RETURN, IRETURN, LRETURN, FRETURN, DRETURN, ARETURN, ATHROW -> {} // a frame follows an exit
            case DUP, I2L -> push(pop(1), 2);
            case POP, MONITORENTER, MONITOREXIT -> pop(1);
            case POP2 -> pop(2);
            case IASTORE, FASTORE, AASTORE, BASTORE, CASTORE, SASTORE -> pop(3);
            case LASTORE, DASTORE -> pop(4);
            case LCONST_0, LCONST_1, DCONST_0, DCONST_1, DUP2 -> replace(0, 2);
            case INEG, FNEG, I2F, F2I, I2B, I2C, I2S, ARRAYLENGTH -> replace(1, 1);
            case I2D, F2L, F2D -> replace(1, 2);
            case LALOAD, DALOAD, LNEG, DNEG, L2D, D2L, SWAP -> replace(2, 2);
            case DUP_X1 -> replace(2, 3);
            case LSHL, LSHR, LUSHR -> replace(3, 2);
            case DUP_X2 -> replace(3, 4);
            case DUP2_X1 -> replace(3, 5);
            case LCMP, DCMPL, DCMPG -> replace(4, 1);
            case LADD, LSUB, LMUL, LDIV, LREM, LAND, LOR, LXOR, DADD, DSUB, DMUL, DDIV, DREM -> replace(4, 2);
            case DUP2_X2 -> replace(4, 6);
            default -> replace(opcode <= FCONST_2 ? 0 : 2, 1); // a constant, or an operation on two entries
        }
    }

    @Override
    public void visitIntInsn(int opcode, int operand) {
        replace(opcode == NEWARRAY ? 1 : 0, 1);
    }

    @Override
    public void visitLdcInsn(Object value) {
        push(UNKNOWN, value instanceof Long || value instanceof Double ? 2 : 1);
    }

    @Override
    public void visitTypeInsn(int opcode, String type) {
        if (opcode != CHECKCAST) replace(opcode == NEW ? 0 : 1, 1);
    }

    @Override
    public void visitMultiANewArrayInsn(String descriptor, int dimensions) {
        replace(dimensions, 1);
    }

    @Override
    public void visitJumpInsn(int opcode, Label target) {
        int startOfLoop = positions.getOrDefault(target, calls.size());
        calls.subList(startOfLoop, calls.size()).forEach(call -> call.mayRepeat = true);
        if (opcode == GOTO) choices.add(target);
        else pop(opcode >= IF_ICMPEQ && opcode <= IF_ACMPNE ? 2 : 1);
    }

    @Override
    public void visitLabel(Label label) {
        positions.put(label, calls.size());
        if (choices.contains(label) && !stack.isEmpty()) stack.set(stack.size() - 1, UNKNOWN);
    }

    /** Each target of a jump has a frame, which gives the height of the stack there. */
    @Override
    public void visitFrame(int type, int localCount, Object[] localTypes, int count, Object[] types) {
        int height = Arrays.stream(types, 0, count)
                .mapToInt(each -> LONG.equals(each) || DOUBLE.equals(each) ? 2 : 1)
                .sum();
        if (height < stack.size()) pop(stack.size() - height);
        else push(UNKNOWN, height - stack.size());
    }

    private List<String> popArguments(String descriptor) {
        Type[] types = Type.getArgumentTypes(descriptor);
        String[] arguments = new String[types.length];
        for (int i = types.length - 1; i >= 0; i--) arguments[i] = pop(types[i].getSize());
        return List.of(arguments);
    }

    private void replace(int taken, int given) {
        pop(taken);
        push(UNKNOWN, given);
    }

    private void push(String value, int size) {
        stack.addAll(Collections.nCopies(size, value));
    }

    private String pop(int size) {
        String top = stack.isEmpty() ? UNKNOWN : stack.getLast();
        stack.subList(Math.max(stack.size() - size, 0), stack.size()).clear();
        return top;
    }
}
