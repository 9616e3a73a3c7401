// SPDX-License-Identifier: MIT
package holdfast.internal.spring.hibernate;

import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.Calendar;
import java.util.Date;
import java.util.List;
import java.util.Objects;
import java.util.stream.IntStream;

/** Tells whether a column may have made one value of another, by dropping digits or by padding a text. */
final class ColumnRounding {
    private ColumnRounding() {}

    /** Lists are compared element by element. */
    static boolean explains(Object written, Object read) {
        if (Objects.equals(written, read)) return true;
        if (written instanceof List<?> one && read instanceof List<?> other) {
            return one.size() == other.size()
                    && IntStream.range(0, one.size()).allMatch(i -> explains(one.get(i), other.get(i)));
        }
        if (written instanceof String one && read instanceof String other) {
            return one.stripTrailing().equals(other.stripTrailing());
        }
        BigDecimal exact = decimalOf(written);
        BigDecimal rounded = decimalOf(read);
        return exact != null && rounded != null && isRounded(exact, rounded);
    }

    private static boolean isRounded(BigDecimal exact, BigDecimal rounded) {
        BigDecimal error = exact.subtract(rounded).abs();
        return error.signum() == 0 || (exact.scale() > rounded.scale() && error.compareTo(rounded.ulp()) < 0);
    }

    /** A time counts in seconds. Returns null for a value that has no fraction. */
    private static BigDecimal decimalOf(Object value) {
        if (value instanceof BigDecimal number) return number;
        if (value instanceof Double number && Double.isFinite(number)) return BigDecimal.valueOf(number);
        if (value instanceof Float number && Float.isFinite(number)) return new BigDecimal(number.toString());
        if (value instanceof Instant time) return seconds(time.getEpochSecond(), time.getNano());
        if (value instanceof Duration time) return seconds(time.getSeconds(), time.getNano());
        if (value instanceof LocalTime time) return seconds(time.toSecondOfDay(), time.getNano());
        if (value instanceof OffsetTime time) {
            return decimalOf(time.withOffsetSameInstant(ZoneOffset.UTC).toLocalTime());
        }
        if (value instanceof LocalDateTime time) return decimalOf(time.toInstant(ZoneOffset.UTC));
        if (value instanceof OffsetDateTime time) return decimalOf(time.toInstant());
        if (value instanceof ZonedDateTime time) return decimalOf(time.toInstant());
        if (value instanceof Calendar time) return decimalOf(time.toInstant());
        if (value instanceof java.sql.Timestamp time) return decimalOf(time.toInstant());
        return value instanceof Date time ? decimalOf(Instant.ofEpochMilli(time.getTime())) : null;
    }

    private static BigDecimal seconds(long seconds, int nanos) {
        return BigDecimal.valueOf(seconds).add(BigDecimal.valueOf(nanos, 9).stripTrailingZeros());
    }
}
