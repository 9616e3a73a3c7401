// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Option;
import java.lang.reflect.Method;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.springframework.beans.factory.config.ConfigurableBeanFactory;
import org.springframework.boot.convert.DurationStyle;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.Schedules;
import org.springframework.util.function.SingletonSupplier;

/** What the annotations of one method say. The constructor throws IllegalArgumentException if that makes no sense. */
final class Settings {
    private static final Duration WAIT = Duration.ofSeconds(10);
    private static final Duration WAIT_OF_JOB = Duration.ofDays(1);
    private static final Pattern PERIOD = Pattern.compile(
            "(year|quarter|month|week|hour)(ly)?|day|daily|minute|second|(\\d+(\\.\\d+)?(ms|s|m|h|d|w))+");

    /** What a call does if it cannot have the lock. */
    enum WhenBusy {
        THROW,
        SKIP,
        STAND_BY
    }

    final Method method;
    final List<Option> lockOptions = new ArrayList<>();

    final Duration wait;
    final WhenBusy whenBusy;
    final int retries;
    final Supplier<Prefixes> prefixes;

    private final ConfigurableBeanFactory beans;
    private final Locked locked;
    private final Once once;
    private final Set<Scheduled> schedules;
    private final List<Key> lockKeys = new ArrayList<>();
    private final List<Option> onceOptions = new ArrayList<>();
    private Key onceKey;
    private Key request;

    Settings(Method method, ConfigurableBeanFactory beans, boolean isTransactional) {
        this.method = method;
        this.beans = beans;
        prefixes = SingletonSupplier.of(() -> beans.getBean(Prefixes.class));
        locked = AnnotatedElementUtils.findMergedAnnotation(method, Locked.class);
        once = AnnotatedElementUtils.findMergedAnnotation(method, Once.class);
        schedules = AnnotatedElementUtils.getMergedRepeatableAnnotations(method, Scheduled.class, Schedules.class);
        retries = locked == null ? 0 : locked.retries();
        whenBusy = readWhenBusy();
        wait = readWait();
        if (locked != null) readLocked(isTransactional);
        if (once != null) readOnce(isTransactional);
    }

    boolean isOnce() {
        return once != null;
    }

    boolean returnsCopy() {
        return once.json();
    }

    boolean isPeriodic() {
        return once != null && !resolve(once.every()).isEmpty();
    }

    /** Returns the names of the locks, sorted so that all callers take them in one order. */
    List<String> names(String prefix, Object[] arguments) {
        return lockKeys.stream()
                .flatMap(key -> key.names(arguments).stream())
                .map(prefix::concat)
                .distinct()
                .sorted()
                .toList();
    }

    /** Returns null without {@link Once}. */
    String key(String prefix, Object[] arguments) {
        return once == null ? null : prefix + onceKey.name(arguments);
    }

    List<Option> onceOptions(Object[] arguments) {
        List<Option> options = new ArrayList<>(onceOptions);
        if (request != null) options.add(Option.request(request.bytes(arguments)));
        return options;
    }

    private WhenBusy readWhenBusy() {
        boolean isVoid = method.getReturnType() == void.class;
        if (locked != null && locked.skipIfBusy() || once != null && once.skipIfBusy()) {
            require(isVoid, "a skipped call would have no result; make the method void, or remove skipIfBusy");
            return WhenBusy.SKIP;
        }
        if (!isJob()) return WhenBusy.THROW;
        require(isVoid, "a call that stands by would have no result; make the scheduled method void");
        boolean hasOwnThread = Methods.has(method, Async.class.getName());
        return hasOwnThread ? WhenBusy.THROW : WhenBusy.STAND_BY;
    }

    private boolean isJob() {
        return once != null && !schedules.isEmpty();
    }

    private boolean isRetryable() {
        return Methods.has(method, "org.springframework.retry.annotation.Retryable")
                || Methods.has(method, "org.springframework.resilience.annotation.Retryable");
    }

    private Duration readWait() {
        Duration ofLocked = locked == null ? null : duration("waitAtMost", locked.waitAtMost());
        Duration ofOnce = once == null ? null : duration("waitAtMost", once.waitAtMost());
        require(ofLocked == null || ofOnce == null, "a call has one wait; give waitAtMost to only one annotation");
        if (ofLocked != null) return ofLocked;
        if (ofOnce != null) return ofOnce;
        if (whenBusy == WhenBusy.SKIP) return Duration.ZERO;
        return isJob() ? WAIT_OF_JOB : WAIT;
    }

    private void readLocked(boolean isTransactional) {
        require(locked.key().length > 0, "its key is empty");
        require(retries >= 0, "retries must not be negative");
        require(retries == 0 || isTransactional, "retries repeats a transaction; add @Transactional");
        require(
                whenBusy != WhenBusy.SKIP || resolve(locked.minHold()).isEmpty() || !isRetryable(),
                "minHold keeps the name taken after a failure, so @Retryable's next try would be skipped, and the call "
                        + "would return as if it had succeeded; remove minHold, skipIfBusy or @Retryable");
        Arrays.stream(locked.key()).map(this::parseKey).forEach(lockKeys::add);
        addDuration(lockOptions, "lease", locked.lease(), Option::firmLease);
        addDuration(lockOptions, "minHold", locked.minHold(), Option::minHold);
        if (locked.fair()) lockOptions.add(Option.fair());
    }

    private void readOnce(boolean isTransactional) {
        onceKey = parseKey(once.key());
        if (!once.request().isEmpty()) request = parseKey(once.request());
        addDuration(onceOptions, "keep", once.keep(), Option::keep);
        addDuration(onceOptions, "maxHold", once.maxHold(), Option::maxHold);
        require(once.tries() >= 0, "tries must not be negative");
        if (once.tries() > 0) onceOptions.add(Option.tries(once.tries()));
        if (isPeriodic()) {
            readPeriod();
            return;
        }
        require(once.offset().isEmpty() && once.zone().isEmpty(), "offset and zone need every");
        require(once.tries() == 0 || !isTransactional, "with @Transactional, tries needs every");
        require(
                !isJob() || !once.keep().isEmpty(),
                "after one success it would be skipped for 24 hours, whatever its schedule; give its period as every");
    }

    private void readPeriod() {
        String every = resolve(once.every());
        require(PERIOD.matcher(every).matches(), "\"" + every + "\" is no period; give one such as day, hour or 15m");
        onceOptions.add(Option.every(every));
        Duration offset = signedDuration("offset", once.offset());
        if (offset != null) onceOptions.add(Option.offset(offset));
        String zone = once.zone().isEmpty() ? zoneOfSchedules() : resolve(once.zone());
        try {
            onceOptions.add(zone.isEmpty() ? Option.jvmZone() : Option.zone(ZoneId.of(zone)));
        } catch (DateTimeException e) {
            throw new IllegalArgumentException("\"" + zone + "\" is no time zone; give one such as Europe/Berlin", e);
        }
    }

    private String zoneOfSchedules() {
        List<String> zones =
                schedules.stream().map(each -> resolve(each.zone())).distinct().toList();
        require(zones.size() <= 1, "its schedules have different zones; give the zone of its periods to @Once");
        return zones.isEmpty() ? "" : zones.get(0);
    }

    private Key parseKey(String expression) {
        return new Key(resolve(expression), method, beans);
    }

    private void addDuration(List<Option> options, String name, String text, Function<Duration, Option> option) {
        Duration duration = duration(name, text);
        if (duration != null) options.add(option.apply(duration));
    }

    private Duration duration(String name, String text) {
        Duration duration = signedDuration(name, text);
        require(duration == null || !duration.isNegative(), name + " must not be negative");
        return duration;
    }

    /** Returns null for an empty text. Spring would read a bare "3" as milliseconds, which is seldom meant. */
    private Duration signedDuration(String name, String text) {
        String resolved = resolve(text);
        if (resolved.isEmpty()) return null;
        String problem = name + " = \"" + resolved + "\" is no duration; give one with a unit, such as 3s";
        require(resolved.equals("0") || !resolved.matches("[+-]?\\d+"), problem);
        try {
            return DurationStyle.detectAndParse(resolved);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(problem, e);
        }
    }

    private String resolve(String text) {
        String resolved = beans.resolveEmbeddedValue(text);
        require(resolved != null && !resolved.contains("${"), "no property fills the placeholder in " + text);
        return resolved;
    }

    private static void require(boolean condition, String problem) {
        if (!condition) throw new IllegalArgumentException(problem);
    }
}
