// SPDX-License-Identifier: MIT
import java.sql.SQLException;

/** The table of accounts, as one library reads and writes it. */
interface Accounts {
    int read(String id) throws SQLException;

    void write(String id, int balance) throws SQLException;

    /** Sends this statement on the transaction at once. */
    void send(String sql) throws SQLException;
}
