/* SPDX-License-Identifier: MIT */

/*
 * Books a free room under a transaction lock in MySQL or MariaDB: book_mysql OPTION-FILE GUEST. The group [client] of
 * the option file has the host, port, user, password and database. The database needs Holdfast's schema
 * ("holdfast schema --guards mysql") and a table booking (room, day, guest). It needs no store.
 */
#include <err.h>
#include <holdfast/mysql.h>
#include <stdio.h>

enum { TAKEN = 1 };

/* Returns 0, or a number of your own that fails the call. */
static int book(hf_tx *tx, void *guest)
{
    hf_tx_sql(tx, "SELECT count(*) FROM booking WHERE room = 7 AND day = '2027-03-01'", NULL, 0);
    if (hf_tx_int(tx, 0, 0) > 0) /* row 0, column 0 */
        return TAKEN;
    return hf_tx_sql(tx, "INSERT INTO booking VALUES (7, '2027-03-01', ?)", HF_PARAMS(hf_text(guest)));
}

static void execute(MYSQL *db, const char *sql)
{
    if (mysql_query(db, sql) != 0)
        errx(1, "%s", mysql_error(db));
}

int main(int argc, char *argv[])
{
    hf_error error;

    if (argc != 3)
        errx(1, "usage: book_mysql OPTION-FILE GUEST");
    MYSQL *db = mysql_init(NULL);
    if (db == NULL)
        errx(1, "out of memory");
    mysql_options(db, MYSQL_READ_DEFAULT_FILE, argv[1]);
    if (mysql_real_connect(db, NULL, NULL, NULL, NULL, 0, NULL, 0) == NULL)
        errx(1, "%s", mysql_error(db));

    execute(db, "BEGIN");
    int status = hf_lock_in(hf_mysql(db), HF_NAMES("room:7:2027-03-01"), 3000,
                            HF_LOCK_IN_OPTIONS(.work = book, .arg = argv[2]), &error);
    if (status != HF_OK && !(status == HF_EWORK && error.sys == TAKEN))
        errx(1, "%s", error.text); /* the server rolls back when the connection closes */
    execute(db, status == HF_OK ? "COMMIT" : "ROLLBACK");
    puts(status == HF_OK ? "booked" : "the room is taken");
    mysql_close(db);
    return 0;
}
