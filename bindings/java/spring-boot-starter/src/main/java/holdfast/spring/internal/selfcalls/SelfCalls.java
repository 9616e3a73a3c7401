// SPDX-License-Identifier: MIT
package holdfast.spring.internal.selfcalls;

import holdfast.spring.internal.selfcalls.BeanCode.Body;
import holdfast.spring.internal.selfcalls.Invocation.Setting;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.support.TransactionCallback;

/**
 * Finds the calls that do not pass a bean's proxy, and so miss some of their {@link Needs}. It follows the calls from
 * each method at which a thread can enter the bean.
 */
public final class SelfCalls {
    private static final String REMEDY =
            "; call it from another bean, or through a @Lazy field of this bean's own type";
    private static final String REMEDY_OF_ONCE = REMEDY + ", and remove the caller's @Once if it has the same key";

    /** A running method. Its arguments and what it is given are expressed in the parameters of the entry. */
    private record Frame(Body body, List<String> arguments, Set<String> given, boolean isRepeated) {
        Frame repeated() {
            return new Frame(body, arguments, given, true);
        }

        Frame underThreadLock() {
            Set<String> more = new HashSet<>(given);
            more.add(Needs.THREAD_LOCK);
            return new Frame(body, arguments, more, isRepeated);
        }
    }

    private final Function<Method, TransactionAttribute> transactions;
    private final BeanCode code;
    private final Set<Body> reached = new HashSet<>();
    private final Map<String, String> messages = new LinkedHashMap<>();

    private SelfCalls(Class<?> type, Function<Method, TransactionAttribute> transactions) {
        this.transactions = transactions;
        code = new BeanCode(type);
    }

    /** Returns a message for each such call. The function gives a method's writable transaction, or null. */
    public static List<String> in(Class<?> type, Function<Method, TransactionAttribute> transactions) {
        return Proxy.isProxyClass(type) ? List.of() : new SelfCalls(type, transactions).find();
    }

    /** A private method that nobody calls is an entry too, as with @PostConstruct. */
    private List<String> find() {
        List<Body> bodies = code.bodies();
        for (Body body : bodies) {
            if (body.method() == null || isExposed(body.method())) enter(body);
        }
        for (Body body : bodies) {
            if (!reached.contains(body) && !code.isOverridden(body.method()) && !isLambdaOfInstance(body.method()))
                enter(body);
        }
        return List.copyOf(messages.values());
    }

    private boolean isExposed(Method method) {
        return !Modifier.isPrivate(method.getModifiers()) && !code.isOverridden(method);
    }

    private static boolean isLambdaOfInstance(Method method) {
        return method.isSynthetic() && !Modifier.isStatic(method.getModifiers());
    }

    private void enter(Body body) {
        int count = body.method() == null ? 0 : body.method().getParameterCount();
        List<String> parameters =
                IntStream.range(0, count).mapToObj(i -> "#p" + i).toList();
        Set<String> given = givenBy(body.method());
        if (TransactionCallback.class.isAssignableFrom(body.owner()) && body.method() == null) {
            given = givenIn(Setting.IN_TRANSACTION, givenBy(body.owner().getEnclosingMethod()));
        }
        walk(new Frame(body, parameters, given, false), new HashSet<>());
    }

    private void walk(Frame caller, Set<Frame> seen) {
        if (!seen.add(caller)) return;
        reached.add(caller.body);
        Set<Invocation> underLock = ThreadLocks.callsUnderLock(caller.body.calls());
        for (Invocation call : caller.body.calls()) {
            Frame called = frameOf(call, underLock.contains(call) ? caller.underThreadLock() : caller);
            if (called == null) continue;
            if (seen.contains(called)) called = called.repeated();
            String problem = call.receiver == null ? null : problemOf(called);
            if (problem == null) walk(called, seen);
            else report(caller.body, called.body, problem);
        }
    }

    /** Returns null unless the bean itself is the receiver, or an argument of a static method. */
    private Frame frameOf(Invocation call, Frame caller) {
        if (call.receiver != null && !valueIn(caller, call.receiver).equals(CallReader.BEAN)) return null;
        List<String> arguments =
                call.arguments.stream().map(each -> valueIn(caller, each)).toList();
        if (call.receiver == null && !arguments.contains(CallReader.BEAN)) return null;
        Body target = code.targetOf(call);
        if (target == null) return null;
        return new Frame(target, arguments, givenIn(call.setting(), caller.given), caller.isRepeated || call.mayRepeat);
    }

    /** A value that is no part of a key counts as unknown, so that a recursion ends. */
    private String valueIn(Frame frame, String text) {
        String value = KeyTexts.withArguments(text, frame.arguments);
        if (code.isBean(value)) return CallReader.BEAN;
        return frame.given.stream().anyMatch(key -> key.contains(value)) ? value : CallReader.UNKNOWN;
    }

    private static Set<String> givenIn(Setting setting, Set<String> ofCaller) {
        if (setting == Setting.ANYWHERE) return Set.of();
        Set<String> given = new HashSet<>(ofCaller);
        if (setting == Setting.IN_TRANSACTION) given.add(Needs.ANY_TRANSACTION);
        return given;
    }

    /** Returns null for a sound call. A plain @Transactional method concerns the starter only under a key. */
    private String problemOf(Frame frame) {
        Method method = frame.body.method();
        if (!isExposed(method)) return null;
        Set<String> missing = KeyTexts.withArguments(Needs.of(method, transactions.apply(method)), frame.arguments);
        boolean isNestedOnce = Needs.has(missing, Needs.MARK) && Needs.has(frame.given, Needs.MARK);
        missing.removeAll(frame.given);
        if (isNestedOnce && (frame.isRepeated || Needs.has(missing, Needs.MARK))) {
            return "where @Once has no effect" + REMEDY_OF_ONCE;
        }
        if (Needs.has(missing, Needs.TRANSACTION_LOCK)) return "where @TransactionLock has no effect" + REMEDY;
        if (Needs.hasKey(missing)) return "where @Locked and @Once have no effect" + REMEDY;
        if (Needs.has(missing, Needs.REFRESH)) return "where its refresh has no effect" + REMEDY;
        if (missing.isEmpty() || frame.given.contains(Needs.ANY_TRANSACTION) || !Needs.hasKey(frame.given)) return null;
        return "where @Transactional has no effect" + REMEDY;
    }

    private Set<String> givenBy(Method method) {
        return method == null ? Set.of() : Needs.givenBy(method, transactions.apply(method));
    }

    private void report(Body caller, Body called, String problem) {
        String call = caller.place() + " calls " + called.place();
        messages.putIfAbsent(call, call + " on the same bean, " + problem);
    }
}
