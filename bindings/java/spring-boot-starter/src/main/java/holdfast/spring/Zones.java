// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import java.io.File;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The JVM has its own time zones, but the agent reads the system's, which a small image may lack. */
final class Zones {
    private static final Set<ZoneId> ACCEPTED = ConcurrentHashMap.newKeySet();

    private Zones() {}

    /** Throws IllegalArgumentException if the agent would refuse each call with this zone. */
    static void requireKnown(ZoneId zone) {
        if (zone.normalized() instanceof ZoneOffset || hasFile(zone) || ACCEPTED.contains(zone)) return;
        try (Store store = Store.open("memory:")) {
            store.once("zone", grant -> "", Option.every("day"), Option.zone(zone));
            ACCEPTED.add(zone);
        } catch (HoldfastException e) {
            // The application's own store reports any other failure, such as a missing agent.
            if (e.code().equals(HoldfastException.HF_EINVALID)) throw new IllegalArgumentException(e.getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** This spares most applications the start of a further agent. */
    private static boolean hasFile(ZoneId zone) {
        return new File(System.getenv().getOrDefault("TZDIR", "/usr/share/zoneinfo"), zone.getId()).canRead();
    }
}
