// SPDX-License-Identifier: MIT
package holdfast;

/**
 * Tells which optional libraries the program has. A class that names one of their types must not be touched without
 * its flag. The thread's class loader is not asked, because a common pool's threads cannot see into a fat jar.
 */
final class Libraries {
    static final boolean HAS_SPRING = has("org.springframework.transaction.support.TransactionSynchronizationManager");
    static final boolean HAS_SPRING_JDBC = HAS_SPRING && has("org.springframework.jdbc.datasource.ConnectionHolder");
    static final boolean HAS_SPRING_JPA = HAS_SPRING && has("org.springframework.orm.jpa.EntityManagerHolder");
    static final boolean HAS_HIBERNATE = HAS_SPRING_JPA && has("org.hibernate.Session");
    /** Hibernate 6 or later. */
    static final boolean HAS_RECENT_HIBERNATE = HAS_HIBERNATE && has("org.hibernate.query.SelectionQuery");

    /** Hibernate 6.2 or later. */
    static final boolean HAS_HIBERNATE_OBSERVERS = has("org.hibernate.resource.transaction.spi.TransactionObserver");

    /** Spring 6.1 or later. */
    static final boolean HAS_SPRING_LISTENERS = has("org.springframework.transaction.ConfigurableTransactionManager");

    static final boolean HAS_MYBATIS =
            HAS_SPRING && has("org.mybatis.spring.SqlSessionHolder") && has("org.apache.ibatis.session.SqlSession");

    private Libraries() {}

    static Framework framework() {
        return HAS_SPRING ? new SpringFramework() : new Framework() {};
    }

    /** Returns the class of this name, or null if the program lacks it or a class that it extends. */
    static Class<?> find(String name) {
        try {
            return Class.forName(name, false, Libraries.class.getClassLoader());
        } catch (ClassNotFoundException | NoClassDefFoundError e) {
            return null;
        }
    }

    private static boolean has(String name) {
        return find(name) != null;
    }
}
