// SPDX-License-Identifier: MIT
package shop;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import org.redisson.RedissonObject;
import org.redisson.api.RFencedLock;
import org.redisson.api.RScript;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.stereotype.Component;

/** Redisson's fenced locks, with a Holdfast stamp for each grant. */
@Component
public class Locks {
    private static final Logger LOG = LoggerFactory.getLogger(Locks.class);
    private static final SecureRandom RANDOM = new SecureRandom();
    private static final int WAIT_SECONDS = 3;

    // If Redis loses the counter, Redisson starts again at 1, and the guard refuses every new holder. So raise the
    // counter to the server's time in microseconds, as Holdfast does. It may then expire, unless it had no TTL.
    private static final String RAISE_COUNTER = """
        local time, is_permanent = redis.call('TIME'), redis.call('TTL', KEYS[1]) == -1
        local now = time[1] .. string.format('%06d', time[2])
        if tonumber(redis.call('GET', KEYS[1]) or 0) < tonumber(now) then redis.call('SET', KEYS[1], now) end
        if not is_permanent then redis.call('EXPIRE', KEYS[1], 86400) end
        """;

    /** Another holder has kept the lock for the whole wait. */
    public static class Busy extends RuntimeException {
        private static final long serialVersionUID = 1;

        Busy(String name) {
            super("the lock " + name + " is busy; try again later");
        }
    }

    /** Close it on the thread that acquired it. */
    public record Grant(RFencedLock lock, String stamp) implements AutoCloseable {
        @Override
        public void close() {
            try {
                lock.unlockAsync().toCompletableFuture().join();
            } catch (RuntimeException error) { // the transaction has decided the outcome, and the lease will end
                LOG.warn("the lock {} was lost, or could not be released: {}", lock.getName(), error.getMessage());
            }
        }
    }

    private final RedissonClient redisson;

    Locks(RedissonClient redisson) {
        this.redisson = redisson;
    }

    public Grant acquire(String name) {
        List<Object> counter = List.of(RedissonObject.prefixName("redisson_lock_token", name));
        redisson.getScript(StringCodec.INSTANCE)
            .eval(RScript.Mode.READ_WRITE, RAISE_COUNTER, RScript.ReturnType.VALUE, counter);

        // An interrupt of Redisson's blocking calls can leave the lock held and renewed. join() ignores interrupts.
        RFencedLock lock = redisson.getFencedLock(name);
        Long fence = lock.tryLockAndGetTokenAsync(WAIT_SECONDS, SECONDS).toCompletableFuture().join();
        if (fence == null) {
            throw new Busy(name);
        }
        return new Grant(lock, stamp(name, fence));
    }

    /** The format of hf_stamp(): the name's hash, the fence, the time and a random id. */
    static String stamp(String name, long fence) {
        try {
            byte[] hash = MessageDigest.getInstance("SHA-256").digest(name.getBytes(UTF_8));
            return String.format(Locale.ROOT, "hs1-%s-%019d-%013d-%016x",
                HexFormat.of().formatHex(hash, 0, 16), fence, System.currentTimeMillis(), RANDOM.nextLong());
        } catch (NoSuchAlgorithmException error) {
            throw new AssertionError("every JVM has SHA-256", error);
        }
    }
}
