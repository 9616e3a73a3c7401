// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.MyBatisCacheBypass;
import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import java.util.Map;
import org.apache.ibatis.annotations.CacheNamespace;
import org.apache.ibatis.annotations.One;
import org.apache.ibatis.annotations.Options;
import org.apache.ibatis.annotations.Result;
import org.apache.ibatis.annotations.Select;
import org.junit.jupiter.api.Test;
import org.mybatis.spring.SqlSessionTemplate;
import org.springframework.core.NestedExceptionUtils;

/** The second-level cache of MyBatis, while another machine changes the row. */
class MyBatisCacheTest extends Bank {
    @CacheNamespace
    interface Cached {
        @Select("SELECT balance FROM account WHERE id = #{id}")
        Integer balance(String id);

        @Select("SELECT id FROM account WHERE id = #{id}")
        @Options(useCache = false)
        @Result(property = "balance", column = "id", javaType = Integer.class, one = @One(select = "balance"))
        Map<String, Object> nested(String id);
    }

    @CacheNamespace(blocking = true)
    interface Blocking {
        @Select("SELECT balance FROM account WHERE id = #{id}")
        int balance(String id);
    }

    private final SpringMyBatis library;
    private final SpringTransactions transactions;

    MyBatisCacheTest() throws Exception {
        library = new SpringMyBatis(POOL);
        transactions = new SpringTransactions(STORE, library.manager(), POOL);
    }

    private <T> T mapper(Class<T> type) {
        library.factory.getConfiguration().addMapper(type);
        return new SqlSessionTemplate(library.factory).getMapper(type);
    }

    private Cached withStaleEntry() {
        Cached mapper = mapper(Cached.class);
        mapper.balance(id);
        outside(deposit);
        assertEquals(0, mapper.balance(id));
        return mapper;
    }

    @Test
    void aGuardedTransactionReadsTheDatabase() {
        MyBatisCacheBypass.install(library.factory);
        Cached mapper = withStaleEntry();
        assertEquals(1, (int) transactions.run(id, transaction -> mapper.balance(id)));
        outside(deposit);
        assertEquals(1, mapper.balance(id), "the cache still serves other reads");
    }

    @Test
    void aNestedSelectReadsTheDatabase() {
        MyBatisCacheBypass.install(library.factory);
        Cached mapper = mapper(Cached.class);
        mapper.nested(id);
        outside(deposit);
        assertEquals(0, mapper.nested(id).get("balance"));
        assertEquals(1, transactions.run(id, transaction -> mapper.nested(id)).get("balance"));
    }

    @Test
    void aJoinedTransactionReadsTheDatabase() throws Exception {
        MyBatisCacheBypass.install(library.factory);
        Cached mapper = withStaleEntry();
        assertEquals(1, library.inTransaction(() -> {
            new SpringGuards(POOL).join(STORE, id);
            return mapper.balance(id);
        }));
    }

    @Test
    void withoutTheBypassTheWorkIsRolledBack() {
        Cached mapper = withStaleEntry();
        assertCode("HF_ETRANSACTION", () -> transactions.run(id, transaction -> {
            library.write(id, mapper.balance(id) + 10);
            return null;
        }));
        assertEquals(1, balance(id));
    }

    @Test
    void withoutTheBypassAJoinedTransactionIsRolledBack() {
        Cached mapper = withStaleEntry();
        assertCode("HF_ETRANSACTION", () -> library.inTransaction(() -> {
            new SpringGuards(POOL).join(STORE, id);
            library.write(id, mapper.balance(id) + 10);
            return null;
        }));
        assertEquals(1, balance(id));
    }

    @Test
    void aBlockingCacheIsRefused() {
        MyBatisCacheBypass.install(library.factory);
        Blocking mapper = mapper(Blocking.class);
        assertEquals(0, mapper.balance(id));
        assertCode("HF_ETRANSACTION", () -> transactions.run(id, transaction -> {
            try {
                return mapper.balance(id);
            } catch (RuntimeException e) {
                throw (RuntimeException) NestedExceptionUtils.getRootCause(e);
            }
        }));
    }
}
