// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.internal.base.Moment;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.values.Options;
import holdfast.spring.Settings.WhenBusy;
import java.lang.StackWalker.StackFrame;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.support.AopUtils;
import org.springframework.scheduling.support.ScheduledMethodRunnable;

/** The advice of one annotated method of one bean. */
final class LockAdvice implements MethodInterceptor {
    private static final Log LOG = LogFactory.getLog(LockAdvice.class);
    private static final Set<String> OUTAGES = Set.of("HF_EUNREACHABLE", "HF_ENOQUORUM");

    private final Settings settings;
    /** Null unless the call must run Spring's advice for caches. */
    private final CacheAdvice cache;

    private final Translation translation;
    private final Supplier<Runner> runner;
    private final Supplier<Standbys> standbys;
    private final Supplier<CallObserver> observer;

    /** The suppliers give beans that may not exist yet when the proxy is made. */
    LockAdvice(
            Settings settings,
            CacheAdvice cache,
            Translation translation,
            Supplier<Runner> runner,
            Supplier<Standbys> standbys,
            Supplier<CallObserver> observer) {
        this.settings = settings;
        this.cache = cache;
        this.translation = translation;
        this.runner = runner;
        this.standbys = standbys;
        this.observer = observer;
    }

    @Override
    public Object invoke(MethodInvocation invocation) throws Throwable {
        return translation.around(() -> runOrSkip((ProxyMethodInvocation) invocation));
    }

    private Object runOrSkip(ProxyMethodInvocation ofProxy) throws Exception {
        if (settings.whenBusy == WhenBusy.STAND_BY) return runJob(ofProxy);
        Call call = new Call(settings, cache, ofProxy, settings.wait, () -> {});
        try {
            return run(call);
        } catch (HoldfastException.Busy e) {
            if (call.hasBegun() || settings.whenBusy != WhenBusy.SKIP) throw e;
            LOG.debug(name() + " is skipped: " + e.getMessage());
            return call.finish(null);
        }
    }

    /**
     * The scheduler's thread tries once. If that fails, a standby calls the proxy again, and that call waits. Any other
     * caller waits itself, because it takes a return for a success.
     */
    private Object runJob(ProxyMethodInvocation invocation) throws Exception {
        Standbys.Standby standby = standbys.get().onThisThread(this);
        if (standby != null) return runOn(standby, invocation);
        if (!isCalledByScheduler(invocation.getMethod()))
            return run(new Call(settings, cache, invocation, settings.wait, () -> {}));
        Option called = Bridge.option(Options.CALLED, Moment.now());
        Call call = new Call(settings, cache, invocation, Duration.ZERO, () -> {});
        try {
            return run(call);
        } catch (HoldfastException e) {
            boolean isOutage = OUTAGES.contains(e.code());
            boolean mayPass = isOutage || e instanceof HoldfastException.Busy;
            if (call.hasBegun() || !mayPass) throw e;
            if (isOutage) LOG.warn(name() + " stands by until the store is up: " + e.getMessage());
            else LOG.debug(name() + " stands by: " + e.getMessage());
            standbys.get().postpone(this, name(), new Standbys.Postponed(called, () -> callAgain(invocation)));
            return null;
        }
    }

    private Object runOn(Standbys.Standby standby, ProxyMethodInvocation invocation) throws Exception {
        Call call = new Call(settings, cache, invocation, settings.wait, standby::beginWork);
        call.onceOptions.add(standby.called());
        return run(call);
    }

    /** Another scheduled method that calls the job is a caller like any other. */
    private static boolean isCalledByScheduler(Method job) {
        List<StackFrame> frames = StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE)
                .walk(Stream::toList);
        for (int i = 1; i < frames.size(); i++) {
            if (frames.get(i).getDeclaringClass() != ScheduledMethodRunnable.class) continue;
            StackFrame scheduled = frames.get(i - 1);
            return scheduled.getMethodName().equals(job.getName())
                    && job.getDeclaringClass().isAssignableFrom(scheduled.getDeclaringClass());
        }
        return false;
    }

    /** It goes through the proxy, so that the advice around the lock, such as that of a retry, applies again. */
    private static void callAgain(ProxyMethodInvocation invocation) throws Throwable {
        AopUtils.invokeJoinpointUsingReflection(invocation.getProxy(), invocation.getMethod(), new Object[0]);
    }

    private Object run(Call call) throws Exception {
        return observer.get().observe(settings, call, () -> runAndFinish(call));
    }

    private Object runAndFinish(Call call) throws Exception {
        try {
            return call.finish(runner.get().run(call));
        } catch (RollbackWatch.Requested e) {
            LockContext.noteRequestedRollback();
            return call.finish(e.result);
        } catch (Exception e) {
            if (!settings.isLockOnly() && Methods.isOnlyLocked(settings.method)) SqlErrors.explainLateSetting(e);
            throw e;
        }
    }

    private String name() {
        return Methods.nameOf(settings.method);
    }
}
