// SPDX-License-Identifier: MIT
import javax.sql.DataSource;
import org.apache.ibatis.annotations.Param;
import org.apache.ibatis.annotations.Select;
import org.apache.ibatis.annotations.Update;
import org.apache.ibatis.session.SqlSessionFactory;
import org.mybatis.spring.SqlSessionFactoryBean;
import org.mybatis.spring.SqlSessionTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;

/** Spring with a mapper of MyBatis. */
final class SpringMyBatis extends SpringLibrary {
    interface Mapper {
        @Select("SELECT balance FROM account WHERE id = #{id}")
        int balance(String id);

        @Update("UPDATE account SET balance = #{balance} WHERE id = #{id}")
        void setBalance(@Param("id") String id, @Param("balance") int balance);
    }

    final SqlSessionFactory factory;
    private final PlatformTransactionManager manager;
    private final Mapper mapper;

    SpringMyBatis(DataSource pool) throws Exception {
        super(pool);
        SqlSessionFactoryBean bean = new SqlSessionFactoryBean();
        bean.setDataSource(pool);
        factory = bean.getObject();
        factory.getConfiguration().addMapper(Mapper.class);
        mapper = new SqlSessionTemplate(factory).getMapper(Mapper.class);
        manager = new JdbcTransactionManager(pool);
    }

    @Override
    PlatformTransactionManager manager() {
        return manager;
    }

    @Override
    public int read(String id) {
        return mapper.balance(id);
    }

    @Override
    public void write(String id, int balance) {
        mapper.setBalance(id, balance);
    }
}
