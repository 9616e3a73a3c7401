// SPDX-License-Identifier: MIT
package holdfast.internal.base;

/**
 * Tells which optional libraries the program has. A class that names one of their types must not be touched without
 * its flag. The thread's class loader is not asked, because a common pool's threads cannot see into a fat jar.
 */
public final class Libraries {
    public static final boolean HAS_SPRING =
            has("org.springframework.transaction.support.TransactionSynchronizationManager");
    public static final boolean HAS_SPRING_JDBC =
            HAS_SPRING && has("org.springframework.jdbc.datasource.ConnectionHolder");
    public static final boolean HAS_SPRING_JPA = HAS_SPRING && has("org.springframework.orm.jpa.EntityManagerHolder");
    public static final boolean HAS_HIBERNATE = HAS_SPRING_JPA && has("org.hibernate.Session");
    /** Hibernate 6.6 or later. */
    public static final boolean HAS_RECENT_HIBERNATE = HAS_HIBERNATE && has("org.hibernate.annotations.ConcreteProxy");
    /** The shared StatelessSession of Spring 7. */
    public static final boolean HAS_STATELESS =
            HAS_RECENT_HIBERNATE && has("org.springframework.orm.jpa.hibernate.SharedSessionCreator");

    public static final boolean HAS_MYBATIS =
            HAS_SPRING && has("org.mybatis.spring.SqlSessionHolder") && has("org.apache.ibatis.session.SqlSession");

    private Libraries() {}

    /** Returns the class of this name, or null if the program lacks it or a class that it extends. */
    public static Class<?> find(String name) {
        try {
            return Class.forName(name, false, Libraries.class.getClassLoader());
        } catch (ClassNotFoundException | NoClassDefFoundError e) {
            return null;
        }
    }

    /** Creates an object of one of the client's classes that need a library. The name follows "holdfast.internal.". */
    public static <T> T create(Class<T> type, String name) {
        try {
            return type.cast(
                    Class.forName("holdfast.internal." + name).getConstructor().newInstance());
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("Holdfast's jar lacks its class " + name, e);
        }
    }

    private static boolean has(String name) {
        return find(name) != null;
    }

    /** Calls a chain of public getters of a library that the client is not compiled against. */
    public static Object get(Object start, String... getters) throws ReflectiveOperationException {
        Object value = start;
        for (String getter : getters) value = value.getClass().getMethod(getter).invoke(value);
        return value;
    }
}
