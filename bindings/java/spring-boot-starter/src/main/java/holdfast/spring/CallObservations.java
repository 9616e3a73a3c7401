// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import java.util.List;
import java.util.concurrent.Callable;
import org.springframework.beans.factory.BeanFactory;

/** Makes each annotated call an observation. The names of its locks are unbounded, so only traces get them. */
record CallObservations(ObservationRegistry registry) implements CallObserver {
    private static final int NAMES_MAX = 5;

    static CallObserver of(BeanFactory beans) {
        ObservationRegistry registry =
                beans.getBeanProvider(ObservationRegistry.class).getIfUnique();
        return registry == null ? NONE : new CallObservations(registry);
    }

    @Override
    public Object observe(Settings settings, Call call, Callable<?> steps) throws Exception {
        Observation observation = start(settings, call);
        long beganNanos = System.nanoTime();
        call.onBegin = () -> {
            if (!call.hasBegun()) noteWait(observation, beganNanos);
            observation.event(Observation.Event.of("begun")); // an event has the time of its creation
        };
        Observation.Scope scope = observation.openScope();
        try (scope) {
            Object result = steps.call();
            observation.lowCardinalityKeyValue("outcome", call.hasBegun() ? "ran" : "repeated");
            return result;
        } catch (Exception | Error e) {
            observation.lowCardinalityKeyValue("outcome", outcomeOf(e));
            if (!isExpected(settings, call, e)) observation.error(e);
            throw e;
        } finally {
            if (!call.hasBegun()) noteWait(observation, beganNanos);
            observation.stop();
        }
    }

    private Observation start(Settings settings, Call call) {
        String method = settings.method.getName();
        return Observation.createNotStarted("holdfast.call", registry)
                .contextualName("holdfast " + method)
                .lowCardinalityKeyValue(
                        "class", settings.method.getDeclaringClass().getName())
                .lowCardinalityKeyValue("method", method)
                .highCardinalityKeyValue("holdfast.names", namesOf(call))
                .start();
    }

    private static String namesOf(Call call) {
        List<String> names = call.names;
        if (names.isEmpty() && call.key != null) return call.key;
        return String.join(", ", names.subList(0, Math.min(names.size(), NAMES_MAX)));
    }

    private static void noteWait(Observation observation, long beganNanos) {
        long millis = (System.nanoTime() - beganNanos) / 1_000_000;
        observation.highCardinalityKeyValue("holdfast.wait.ms", Long.toString(millis));
    }

    private static String outcomeOf(Throwable error) {
        if (HoldfastException.isInDoubt(error)) return "unknown";
        if (error instanceof HoldfastException.Busy) return "busy";
        if (error instanceof HoldfastException.Stale) return "stale";
        return error instanceof HoldfastException.Lost ? "lost" : "failed";
    }

    /** A call that is skipped, or that stands by, is no error in a trace. */
    private static boolean isExpected(Settings settings, Call call, Throwable error) {
        boolean mayYield =
                settings.whenBusy == Settings.WhenBusy.SKIP || settings.whenBusy == Settings.WhenBusy.STAND_BY;
        return mayYield && !call.hasBegun() && error instanceof HoldfastException.Busy;
    }
}
