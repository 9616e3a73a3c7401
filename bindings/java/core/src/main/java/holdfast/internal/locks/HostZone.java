// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.HoldfastException;
import holdfast.internal.base.Platform;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Refuses a job whose periods follow the host's time zone while the JVM's schedulers follow another. The default cannot
 * change: a job that moves to another zone gets other labels, so it would run twice or miss a period.
 */
final class HostZone {
    private static final Path LOCAL_TIME = Path.of("/etc/localtime");

    private static final Pattern PART = Pattern.compile("(\\d+(?:\\.\\d+)?)(ms|s|m|h)");
    private static final Map<String, Integer> UNITS = Map.of("ms", 1, "s", 1000, "m", 60_000, "h", 3_600_000);

    private HostZone() {}

    /** Checks a call that was given no zone. */
    static void check(String every) {
        ZoneId host = ignoresZone(every) ? null : read();
        ZoneId jvm = ZoneId.systemDefault();
        if (host == null || offsetsOf(host).equals(offsetsOf(jvm))) return;
        String text = "the periods would follow the host's time zone %s, but this JVM has %s; give Option.jvmZone(), "
                + "or for a job that has run before, Option.zone() with the host's zone";
        throw HoldfastException.of("HF_EINVALID", text.formatted(host, jvm));
    }

    /** Lengths of an hour or less have labels in UTC. */
    private static boolean ignoresZone(String every) {
        if (!every.matches("(" + PART + ")+")) return every.matches("second|minute|hour|hourly");
        double length = PART.matcher(every)
                .results()
                .mapToDouble(part -> Double.parseDouble(part.group(1)) * UNITS.get(part.group(2)))
                .sum();
        return length <= UNITS.get("h");
    }

    /** It looks at a whole year, so that a job which works in winter is not refused in spring. */
    private static List<ZoneOffset> offsetsOf(ZoneId zone) {
        return Stream.iterate(Instant.now(), time -> time.plus(Duration.ofDays(7)))
                .limit(53)
                .map(zone.getRules()::getOffset)
                .toList();
    }

    /** Returns the zone that the agent uses by default, or null if Java cannot name it. */
    private static ZoneId read() {
        String name = System.getenv("TZ");
        if (name == null && Platform.IS_WINDOWS) return null; // the zone is in the system's settings
        try {
            if (name == null && !Files.exists(LOCAL_TIME)) return ZoneOffset.UTC;
            if (name == null) name = LOCAL_TIME.toRealPath().toString();
            return ZoneId.of(name.replaceFirst("^.*zoneinfo/|^:", ""));
        } catch (IOException | DateTimeException e) {
            return null;
        }
    }
}
