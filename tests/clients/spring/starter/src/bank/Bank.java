// SPDX-License-Identifier: MIT
package bank;

import org.apache.ibatis.annotations.CacheNamespace;
import org.apache.ibatis.annotations.Mapper;
import org.apache.ibatis.annotations.Options;
import org.apache.ibatis.annotations.Select;
import org.apache.ibatis.annotations.Update;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Import;
import org.springframework.retry.annotation.EnableRetry;

/** An application with JPA, MyBatis and Spring Retry on one database. */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration(excludeName = {Bank.REDIS_OF_BOOT3, Bank.REDIS_OF_BOOT4})
@EnableRetry
@Import(Teller.class)
class Bank {
    static final String REDIS_OF_BOOT3 = "org.springframework.boot.autoconfigure.data.redis.RedisAutoConfiguration";
    static final String REDIS_OF_BOOT4 = "org.springframework.boot.data.redis.autoconfigure.DataRedisAutoConfiguration";

    @Mapper
    @CacheNamespace
    interface CachedAccounts {
        @Select("SELECT balance FROM account WHERE id = #{id}")
        int balance(String id);

        @Select("SELECT balance FROM account WHERE id = #{id}")
        @Options(useCache = false)
        int balanceInSession(String id);

        @Update("UPDATE account SET balance = #{balance} WHERE id = #{id}")
        void setBalance(String id, int balance);
    }
}
