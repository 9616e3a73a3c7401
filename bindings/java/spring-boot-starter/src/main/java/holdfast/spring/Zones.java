// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import java.io.File;
import java.lang.reflect.Method;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.util.ClassUtils;

/** The JVM has its own time zones, but the agent reads the system's, which a small image may lack. */
final class Zones {
    private static final Log LOG = LogFactory.getLog(Zones.class);
    private static final Set<ZoneId> ACCEPTED = ConcurrentHashMap.newKeySet();

    private Zones() {}

    /** Logs an error if the agent would refuse each call of this job. The rest of the application still works. */
    static void check(ZoneId zone, Method job) {
        if (zone.normalized() instanceof ZoneOffset || hasFile(zone) || ACCEPTED.contains(zone)) return;
        try (Store store = Store.open("memory:")) {
            store.once("zone", grant -> "", Option.every("day"), Option.zone(zone));
            ACCEPTED.add(zone);
        } catch (HoldfastException e) {
            // The application's own store reports any other failure, such as a missing agent.
            if (!e.code().equals(HoldfastException.HF_EINVALID)) return;
            String name = ClassUtils.getQualifiedMethodName(job);
            LOG.error("The job " + name + " will fail at each scheduled time: " + e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** This spares most applications the start of a further agent. */
    private static boolean hasFile(ZoneId zone) {
        return new File(System.getenv().getOrDefault("TZDIR", "/usr/share/zoneinfo"), zone.getId()).canRead();
    }
}
