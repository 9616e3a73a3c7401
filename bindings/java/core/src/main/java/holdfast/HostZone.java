// SPDX-License-Identifier: MIT
package holdfast;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Warns if a job's periods follow the host's time zone while the JVM's schedulers follow another. The default cannot
 * change: a job that moves to another zone gets other labels, so it would run twice or miss a period.
 */
final class HostZone {
    private static final Path LOCAL_TIME = Path.of("/etc/localtime");

    private final AtomicBoolean hasWarned = new AtomicBoolean();

    /** Checks a run that was given no zone. Lengths of an hour or less have labels in UTC, and ignore the default. */
    void check(String job, String every, String label) {
        boolean isCron = every.contains("@") || every.split("\\s+").length >= 5;
        if (label.endsWith("Z") && !isCron || hasWarned.get()) return;
        ZoneId host = read();
        ZoneId jvm = ZoneId.systemDefault();
        if (host == null || offsetOf(host).equals(offsetOf(jvm)) || hasWarned.getAndSet(true)) return;
        String text = "the periods of %s follow the host's time zone %s, but this JVM has %s; "
                + "give Option.jvmZone() or Option.zone() to say which you mean";
        System.getLogger("holdfast").log(Level.WARNING, text.formatted(job, host, jvm));
    }

    private static ZoneOffset offsetOf(ZoneId zone) {
        return zone.getRules().getOffset(Instant.now());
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
