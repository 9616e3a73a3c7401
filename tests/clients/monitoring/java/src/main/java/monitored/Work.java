// SPDX-License-Identifier: MIT
package monitored;

import holdfast.spring.Locked;
import holdfast.spring.Once;
import java.util.concurrent.atomic.AtomicBoolean;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Transactional;

/** Sleeps under a lock. */
@Component
public class Work {
    @Locked(key = "#name")
    public void hold(String name, long millis) throws InterruptedException {
        Thread.sleep(millis);
    }

    @Locked(key = "#name")
    @Once(key = "#key")
    @Transactional
    public void settle(String name, String key, long millis, AtomicBoolean hasRun) throws InterruptedException {
        hasRun.set(true);
        Thread.sleep(millis);
    }
}
