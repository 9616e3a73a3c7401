// SPDX-License-Identifier: MIT
import java.net.URI;
import java.sql.Connection;
import java.sql.SQLException;

/**
 * How to reach a database with its maker's own driver.
 *
 * @param initSql the first statement of each connection, or null
 */
record Server(String jdbcUrl, String driver, String initSql) {
    /** The charset may be null. PostgreSQL's driver refuses any other than UTF-8. */
    static Server of(String url, String charset) throws SQLException {
        URI uri = URI.create(url);
        String place = "://" + uri.getHost() + ":" + uri.getPort() + uri.getPath() + "?user=" + uri.getUserInfo();
        if (uri.getScheme().equals("postgresql")) {
            return new Server("jdbc:postgresql" + place + "&sslmode=disable", "org.postgresql.Driver", null);
        }
        String ofMariadb = "jdbc:mariadb" + place + "&allowPublicKeyRetrieval=true";
        if (isMariadb(ofMariadb)) {
            return new Server(ofMariadb, "org.mariadb.jdbc.Driver", charset == null ? null : "SET NAMES " + charset);
        }
        String options = "&sslMode=DISABLED&allowPublicKeyRetrieval=true";
        if (charset != null) options += "&characterEncoding=" + charset;
        return new Server("jdbc:mysql" + place + options, "com.mysql.cj.jdbc.Driver", null);
    }

    private static boolean isMariadb(String jdbcUrl) throws SQLException {
        try (Connection connection = new org.mariadb.jdbc.Driver().connect(jdbcUrl, new java.util.Properties())) {
            return connection.getMetaData().getDatabaseProductName().equals("MariaDB");
        }
    }

    boolean isPostgresql() {
        return jdbcUrl.startsWith("jdbc:postgresql");
    }

    String secondUrl() {
        return jdbcUrl.replace("?", "_second?");
    }
}
