// SPDX-License-Identifier: MIT
package wallet;

import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.stereotype.Component;

@Component
public class Locks {
    @Autowired private RedissonClient redisson;

    public <T> T run(String name, Supplier<T> work) {
        RLock lock = redisson.getLock(name);
        try {
            lock.lock(120, TimeUnit.SECONDS);
            return work.get();
        } finally {
            lock.unlock();
        }
    }
}
