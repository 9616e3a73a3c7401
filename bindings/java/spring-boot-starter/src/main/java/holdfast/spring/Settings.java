// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.values.Options;
import java.lang.reflect.Method;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TimeZone;
import java.util.function.Function;
import java.util.function.Supplier;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.config.ConfigurableBeanFactory;
import org.springframework.boot.convert.DurationStyle;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;
import org.springframework.scheduling.annotation.Schedules;
import org.springframework.scheduling.support.CronExpression;
import org.springframework.util.function.SingletonSupplier;

/** What the annotations of one method say. The constructor throws IllegalArgumentException if that makes no sense. */
final class Settings {
    private static final Duration WAIT = Duration.ofSeconds(10);
    private static final Duration WAIT_OF_JOB = Duration.ofDays(1);

    /** What a call does if it cannot have the lock. */
    enum WhenBusy {
        THROW,
        SKIP,
        STAND_BY
    }

    final Method method;
    final Completion completion;
    final List<Option> lockOptions = new ArrayList<>();

    final Duration wait;
    final WhenBusy whenBusy;
    final int retries;
    final Supplier<Prefixes> prefixes;

    private final ConfigurableBeanFactory beans;
    private final Locked locked;
    private final TransactionLock transactionLock;
    private final Once once;
    private final Set<Scheduled> schedules;
    private final List<Key> lockKeys = new ArrayList<>();
    private final List<Key> sharedKeys = new ArrayList<>();
    private final List<Option> onceOptions = new ArrayList<>();
    private Key onceKey;
    private Key request;
    private boolean isTurnedOff;
    private boolean keepsForever;

    Settings(Method method, ConfigurableBeanFactory beans, boolean isTransactional) {
        this.method = method;
        this.beans = beans;
        completion = Completion.of(method);
        prefixes = SingletonSupplier.of(() -> beans.getBean(Prefixes.class));
        locked = AnnotatedElementUtils.findMergedAnnotation(method, Locked.class);
        transactionLock = AnnotatedElementUtils.findMergedAnnotation(method, TransactionLock.class);
        require(locked == null || transactionLock == null, "it also has @Locked; give a method one kind of lock");
        once = AnnotatedElementUtils.findMergedAnnotation(method, Once.class);
        schedules = AnnotatedElementUtils.getMergedRepeatableAnnotations(method, Scheduled.class, Schedules.class);
        retries = readRetries();
        whenBusy = readWhenBusy();
        wait = readWait();
        if (locked != null) readLocked(isTransactional);
        if (transactionLock != null) readTransactionLock(isTransactional);
        if (once != null) readOnce(isTransactional);
        readRefresh();
        if (isLockOnly()) lockOptions.add(Option.lockOnly());
    }

    boolean hasTransactionLock() {
        return transactionLock != null;
    }

    boolean isLockOnly() {
        return Methods.isLockOnly(method);
    }

    boolean isOnce() {
        return once != null;
    }

    /** Tells whether a transactional method has a lock or a limit that only a store can give. */
    boolean needsStore() {
        return locked != null
                || isPeriodic()
                || (once != null && !once.maxHold().isEmpty());
    }

    boolean hasKeep() {
        return !once.keep().isEmpty();
    }

    boolean keepsForever() {
        return keepsForever;
    }

    boolean returnsCopy() {
        return once.json();
    }

    boolean isPeriodic() {
        return once != null && (!resolve(once.every()).isEmpty() || followsSchedule());
    }

    /** Returns the names of the locks, sorted so that all callers take them in one order. */
    List<String> names(String prefix, Object[] arguments) {
        return namesOf(lockKeys, prefix, arguments);
    }

    /** Returns the options of the lock, with the shared names of one call. */
    List<Option> lockOptions(String prefix, Object[] arguments) {
        if (sharedKeys.isEmpty()) return lockOptions;
        List<Option> options = new ArrayList<>(lockOptions);
        options.add(Option.shared(namesOf(sharedKeys, prefix, arguments).toArray(String[]::new)));
        return options;
    }

    private static List<String> namesOf(List<Key> keys, String prefix, Object[] arguments) {
        return keys.stream()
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
        if (isTurnedOff) {
            String problem = " has no period, because its schedule never fires; to call it, give its period as every";
            throw HoldfastException.of("HF_EINVALID", Methods.nameOf(method) + problem);
        }
        List<Option> options = new ArrayList<>(onceOptions);
        if (request != null) options.add(Option.request(request.bytes(arguments)));
        return options;
    }

    private WhenBusy readWhenBusy() {
        boolean isVoid = completion.hasNoValue(method);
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
        if (transactionLock != null) ofLocked = duration("waitAtMost", transactionLock.waitAtMost());
        Duration ofOnce = once == null ? null : duration("waitAtMost", once.waitAtMost());
        require(ofLocked == null || ofOnce == null, "a call has one wait; give waitAtMost to only one annotation");
        if (ofLocked != null) return ofLocked;
        if (ofOnce != null) return ofOnce;
        if (whenBusy == WhenBusy.SKIP) return Duration.ZERO;
        return isJob() ? WAIT_OF_JOB : WAIT;
    }

    private int readRetries() {
        if (transactionLock != null) return transactionLock.retries();
        return locked == null ? 0 : locked.retries();
    }

    private void readLock(String[] keys) {
        require(keys.length > 0 || !sharedKeys.isEmpty(), "its key is empty");
        require(retries >= 0, "retries must not be negative");
        lockKeys.addAll(parseNames(keys));
    }

    private List<Key> parseNames(String[] keys) {
        return Arrays.stream(keys)
                .map(key -> new Key(resolve(key), method, beans, true))
                .toList();
    }

    private void readTransactionLock(boolean isTransactional) {
        sharedKeys.addAll(parseNames(transactionLock.shared()));
        readLock(transactionLock.key());
        require(isTransactional, "its propagation begins no transaction; use REQUIRED or REQUIRES_NEW");
        require(
                once == null || once.maxHold().isEmpty() || isPeriodic(),
                "maxHold limits a store's lock; give @Transactional a timeout instead");
    }

    private void readLocked(boolean isTransactional) {
        readLock(locked.key());
        require(
                retries == 0 || isTransactional,
                "retries repeats a guarded transaction; add @Transactional with REQUIRED or REQUIRES_NEW, and "
                        + "remove readOnly and lockOnly");
        require(
                whenBusy != WhenBusy.SKIP || resolve(locked.minHold()).isEmpty() || !isRetryable(),
                "minHold keeps the name taken after a failure, so @Retryable's next try would be skipped, and the call "
                        + "would return as if it had succeeded; remove minHold, skipIfBusy or @Retryable");
        addDuration(lockOptions, "lease", locked.lease(), Option::firmLease);
        addDuration(lockOptions, "minHold", locked.minHold(), Option::minHold);
        if (locked.fair()) lockOptions.add(Option.fair());
    }

    private void readOnce(boolean isTransactional) {
        onceKey = parseKey(once.key());
        if (!once.request().isEmpty()) request = parseKey(once.request());
        require(once.refresh().length == 0 || isTransactional, "refresh needs a transaction; add @Transactional");
        readKeep(isTransactional);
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
                "after one success it would be skipped, whatever its schedule; give its period as every");
        require(
                isTransactional || !resolve(once.keep()).isEmpty(),
                "the store forgets its mark, so say when: give keep, longer than the latest repeat that you expect, "
                        + "or every for a periodic job; with @Transactional, the database keeps the mark for ever");
    }

    private void readRefresh() {
        List<Class<?>> classes = new ArrayList<>();
        if (locked != null) classes.addAll(List.of(locked.refresh()));
        if (transactionLock != null) classes.addAll(List.of(transactionLock.refresh()));
        if (once != null) classes.addAll(List.of(once.refresh()));
        if (!classes.isEmpty()) lockOptions.add(Option.refresh(classes.toArray(Class<?>[]::new)));
    }

    private void readKeep(boolean isTransactional) {
        String keep = resolve(once.keep());
        keepsForever = keep.equals("forever") || (keep.isEmpty() && isTransactional && !isPeriodic());
        if (keepsForever) {
            require(isTransactional, "only a database keeps a mark for ever; add @Transactional, or give up to 366d");
            onceOptions.add(Option.keepForever());
        } else {
            addDuration(onceOptions, "keep", once.keep(), Option::keep);
        }
    }

    /** With keep and without every, the work stays done for that time, whatever its schedule. */
    private boolean followsSchedule() {
        return isJob()
                && resolve(once.every()).isEmpty()
                && once.keep().isEmpty()
                && schedules.stream().noneMatch(each -> resolve(each.cron()).isEmpty());
    }

    private void readPeriod() {
        String every = followsSchedule() ? cronOfSchedules() : resolve(once.every());
        isTurnedOff = every == null;
        if (isTurnedOff) return;
        Duration offset = signedDuration("offset", once.offset());
        Periods periods = Periods.of(every, offset == null ? Duration.ZERO : offset);
        ZoneId zone = once.zone().isEmpty() ? zoneOfScheduler(zoneOfSchedules()) : parseZone(resolve(once.zone()));
        if (schedules.stream().anyMatch(this::isTurnedOn) && hasScheduling()) Zones.check(zone, method);
        onceOptions.add(Option.every(every));
        if (wait == WAIT_OF_JOB) onceOptions.add(Bridge.option(Options.WAITS_FOR_PERIOD, true));
        boolean hasNoZone = once.zone().isEmpty() && zoneOfSchedules().isEmpty();
        onceOptions.add(hasNoZone ? Option.jvmZone() : Option.zone(zone));
        if (offset != null) onceOptions.add(Option.offset(offset));
        if (!followsSchedule()) requireNoSkippedTimes(periods, zone);
    }

    private void requireNoSkippedTimes(Periods periods, ZoneId zone) {
        LocalDateTime time = new Pairing(schedulesOnClockOf(zone), periods).findSkipped();
        if (time == null) return;
        throw new IllegalArgumentException("it skips some of its scheduled times, such as " + time
                + ", which shares a period with the time before it; give its cron expression as every, and no offset");
    }

    /** Leaves out fixed rates, and expressions that never fire, such as "-". */
    private List<Scheduled> firingSchedules() {
        return schedules.stream().filter(each -> fires(resolve(each.cron()))).toList();
    }

    private boolean hasScheduling() {
        return beans instanceof ListableBeanFactory all
                && all.getBeanNamesForType(ScheduledAnnotationBeanPostProcessor.class, false, false).length > 0;
    }

    private boolean isTurnedOn(Scheduled schedule) {
        return resolve(schedule.cron()).isEmpty() || fires(resolve(schedule.cron()));
    }

    private static boolean fires(String cron) {
        return CronExpression.isValidExpression(cron)
                && CronExpression.parse(cron).next(LocalDateTime.now()) != null;
    }

    /** Returns null if no schedule fires. */
    private String cronOfSchedules() {
        List<Scheduled> firing = firingSchedules();
        require(firing.size() <= 1, "it has several schedules; give its period as every, with all of their times");
        require(once.zone().isEmpty(), "its periods follow its schedule; give the zone to @Scheduled instead");
        return firing.isEmpty() ? null : resolve(firing.get(0).cron()).strip();
    }

    private List<Pairing.Schedule> schedulesOnClockOf(ZoneId zone) {
        List<Pairing.Schedule> moved = new ArrayList<>();
        for (Scheduled each : firingSchedules()) {
            int ahead = secondsEast(zoneOfScheduler(resolve(each.zone()))) - secondsEast(zone);
            moved.add(new Pairing.Schedule(CronExpression.parse(resolve(each.cron())), ahead));
        }
        return moved;
    }

    private static int secondsEast(ZoneId zone) {
        return zone.getRules().getOffset(Instant.now()).getTotalSeconds();
    }

    /** Spring also takes the forms of TimeZone, such as "GMT+8:00". That class gives GMT for what it does not know. */
    private static ZoneId zoneOfScheduler(String name) {
        TimeZone zone = TimeZone.getTimeZone(name);
        return zone.getID().equals("GMT") ? parseZone(name) : zone.toZoneId();
    }

    private static ZoneId parseZone(String name) {
        try {
            return name.isEmpty() ? ZoneId.systemDefault() : ZoneId.of(name);
        } catch (DateTimeException e) {
            throw new IllegalArgumentException("\"" + name + "\" is no time zone; give one such as Europe/Berlin", e);
        }
    }

    private String zoneOfSchedules() {
        List<String> zones =
                schedules.stream().map(each -> resolve(each.zone())).distinct().toList();
        require(zones.size() <= 1, "its schedules have different zones; give the zone of its periods to @Once");
        return zones.isEmpty() ? "" : zones.get(0);
    }

    private Key parseKey(String expression) {
        return new Key(resolve(expression), method, beans, false);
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
