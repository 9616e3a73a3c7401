// SPDX-License-Identifier: MIT
import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.sql.SQLException;

/**
 * How to reach a database with its maker's own driver.
 *
 * @param initSql the first statement of each connection, or null
 */
record Server(String jdbcUrl, String driver, String initSql) {
    /** MariaDB's driver closes the connection if the server reports another charset than UTF-8. */
    private static final String SET_NAMES = "SET session_track_system_variables = "
            + "REGEXP_REPLACE(@@session_track_system_variables, 'character_set_[a-z]+,', ''), NAMES ";

    /** The charset may be null. PostgreSQL's driver refuses any other than UTF-8. */
    static Server of(String url, String charset) throws SQLException {
        URI uri = URI.create(url);
        String place = "://" + uri.getHost() + ":" + uri.getPort() + uri.getPath() + "?user=" + uri.getUserInfo();
        if (uri.getScheme().equals("postgresql")) {
            return new Server("jdbc:postgresql" + place + "&sslmode=disable", "org.postgresql.Driver", null);
        }
        if (isMariadb(uri)) {
            String ofMariadb = "jdbc:mariadb" + place + "&sslMode=disable&allowPublicKeyRetrieval=true";
            return new Server(ofMariadb, "org.mariadb.jdbc.Driver", charset == null ? null : SET_NAMES + charset);
        }
        String options = "&sslMode=DISABLED&allowPublicKeyRetrieval=true";
        if (charset != null) options += "&characterEncoding=" + charset;
        return new Server("jdbc:mysql" + place + options, "com.mysql.cj.jdbc.Driver", null);
    }

    /** It reads the server's greeting, because a driver's login to the other maker's server may fail or hang. */
    private static boolean isMariadb(URI server) throws SQLException {
        try (Socket socket = new Socket(server.getHost(), server.getPort())) {
            socket.setSoTimeout(60_000);
            return new String(socket.getInputStream().readNBytes(40), US_ASCII).contains("MariaDB");
        } catch (IOException e) {
            throw new SQLException(e);
        }
    }

    boolean isPostgresql() {
        return jdbcUrl.startsWith("jdbc:postgresql");
    }

    String secondUrl() {
        return jdbcUrl.replace("?", "_second?");
    }
}
