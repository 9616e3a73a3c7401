// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.spring.mybatis.CacheBypass;
import org.apache.ibatis.session.SqlSessionFactory;

/**
 * Makes a guarded transaction of Spring read past the second-level cache of MyBatis, which other machines do not
 * update. Reads outside such a transaction use the cache as before. The Spring Boot starter installs it by itself.
 *
 * <p>A cache with the attribute {@code blocking} cannot be bypassed, so a read from it fails in a guarded transaction.
 */
public final class MyBatisCacheBypass {
    private MyBatisCacheBypass() {}

    /**
     * Adds the bypass to a factory, before its first session is opened. It also covers mappers that are added later. A
     * second call does nothing.
     *
     * @param factory the factory of the sessions that guarded transactions use
     */
    public static void install(SqlSessionFactory factory) {
        CacheBypass.install(factory.getConfiguration());
    }
}
