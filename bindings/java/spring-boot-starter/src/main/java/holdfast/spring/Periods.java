// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.time.Duration;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.Map;
import java.util.regex.Pattern;
import org.springframework.scheduling.support.CronExpression;

/**
 * The periods of {@link Once#every}, for the checks at start-up. They are on a clock that never changes, and the agent
 * computes the real ones.
 */
interface Periods {
    Pattern PART = Pattern.compile("(\\d+(?:\\.\\d+)?)(ms|s|m|h|d|w)");
    Pattern LENGTH = Pattern.compile("(year|quarter|month|week|hour)(ly)?|day|daily|minute|second|(" + PART + ")+");
    Map<String, Long> UNITS =
            Map.of("ms", 1L, "s", 1000L, "m", 60_000L, "h", 3_600_000L, "d", 86_400_000L, "w", 604_800_000L);

    /** Returns the end of the period that contains this time, or null if that is unknown. */
    LocalDateTime endAfter(LocalDateTime time);

    /** Throws IllegalArgumentException if the text is neither a length nor a cron expression. */
    static Periods of(String every, Duration offset) {
        boolean isLength = LENGTH.matcher(every).matches();
        Periods periods = isLength ? ofLength(every) : ofCron(every);
        if (!isLength && offset.compareTo(Duration.ZERO) > 0) {
            throw new IllegalArgumentException("the periods of a cron expression begin at its times; remove offset");
        }
        return time -> {
            LocalDateTime end = periods.endAfter(time.minus(offset));
            return end == null ? null : end.plus(offset);
        };
    }

    private static Periods ofLength(String every) {
        if (every.startsWith("year")) return ofCron("@yearly");
        if (every.startsWith("quarter")) return ofCron("0 0 1 */3 *");
        if (every.startsWith("month")) return ofCron("@monthly");
        long length = Math.max(millisOf(Character.isDigit(every.charAt(0)) ? every : "1" + every.charAt(0)), 1);
        long origin = length % UNITS.get("w") == 0 ? 4 * UNITS.get("d") : 0; // the first Monday of 1970
        return time -> {
            long elapsed = Math.floorMod(time.toInstant(ZoneOffset.UTC).toEpochMilli() - origin, length);
            return time.plus(Duration.ofMillis(length - elapsed));
        };
    }

    private static long millisOf(String length) {
        return PART.matcher(length)
                .results()
                .mapToLong(part -> Math.round(Double.parseDouble(part.group(1)) * UNITS.get(part.group(2))))
                .sum();
    }

    /** Spring can check the syntax of five fields too, but may read their days differently. */
    private static Periods ofCron(String every) {
        String[] fields = every.replace('?', '*').split("\\s+");
        CronExpression cron;
        try {
            cron = CronExpression.parse(fields.length == 5 ? "0 " + String.join(" ", fields) : every);
        } catch (IllegalArgumentException e) {
            String advice = "give a cron expression, or a length such as day, hour or 15m";
            throw new IllegalArgumentException(
                    "\"" + every + "\" is no period; " + (fields.length > 2 ? e.getMessage() : advice), e);
        }
        if (fields.length == 5 && !fields[4].equals("*") && (!fields[2].equals("*") || fields[4].contains("/"))) {
            return time -> null;
        }
        if (cron.next(LocalDateTime.now()) == null) throw new IllegalArgumentException("\"" + every + "\" never fires");
        return cron::next;
    }
}
