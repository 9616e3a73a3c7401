// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.time.Duration;
import java.time.LocalDateTime;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import org.springframework.scheduling.support.CronExpression;

/**
 * Finds scheduled times that a method's periods would swallow. Several times in one period are often meant as retries.
 * They are not if many other periods have only one, or if a day has just as many times as periods. The check of a
 * schedule file has these rules too.
 */
record Pairing(List<Schedule> schedules, Periods periods) {
    private static final int PERIODS = 64;
    private static final int MANY_PERIODS = PERIODS / 4;
    private static final int RETRY_TIMES = 4;

    /** A schedule whose clock is so many seconds ahead of that of the periods. */
    record Schedule(CronExpression cron, int ahead) {
        LocalDateTime timeAfter(LocalDateTime time) {
            LocalDateTime next = cron.next(time.plusSeconds(ahead));
            return next == null ? null : next.minusSeconds(ahead);
        }
    }

    /** Returns a time that is skipped although it is no retry, or null. */
    LocalDateTime findSkipped() {
        LocalDateTime start = periods.endAfter(LocalDateTime.now().withNano(0));
        LocalDateTime firstOfShared = null;
        int singles = 0;
        for (int i = 0; i < PERIODS; i++) {
            LocalDateTime first = start == null ? null : timeAfter(start.minusNanos(1));
            LocalDateTime end = first == null ? null : periods.endAfter(first);
            if (end == null) return null;
            int count = countTimes(first, end, RETRY_TIMES);
            if (count == RETRY_TIMES) return null;
            if (count == 1) singles++;
            if (count > 1 && firstOfShared == null) firstOfShared = first;
            start = end;
        }
        boolean isUneven = firstOfShared != null && (singles >= MANY_PERIODS || hasAPeriodForEachTime(firstOfShared));
        return isUneven ? timeAfter(firstOfShared) : null;
    }

    private boolean hasAPeriodForEachTime(LocalDateTime first) {
        LocalDateTime end = periods.endAfter(first);
        Duration length = Duration.between(end, periods.endAfter(end));
        int times = countTimes(first, first.plusDays(1), PERIODS + 1);
        return length.multipliedBy(times).equals(Duration.ofDays(1));
    }

    private int countTimes(LocalDateTime first, LocalDateTime end, int most) {
        int count = 0;
        for (LocalDateTime time = first; time != null && time.isBefore(end) && count < most; time = timeAfter(time)) {
            count++;
        }
        return count;
    }

    private LocalDateTime timeAfter(LocalDateTime time) {
        return schedules.stream()
                .map(schedule -> schedule.timeAfter(time))
                .filter(Objects::nonNull)
                .min(Comparator.naturalOrder())
                .orElse(null);
    }
}
