/* SPDX-License-Identifier: MIT */

/* Books a free room under a transaction lock in PostgreSQL: book DATABASE GUEST. The database needs Holdfast's schema
 * ("holdfast schema --guards postgresql") and a table booking (room, day, guest). It needs no store. */
#include <err.h>
#include <holdfast/libpq.h>
#include <stdio.h>

enum { TAKEN = 1 };

/* Returns 0, or a number of your own that fails the call. */
static int book(hf_tx *tx, void *guest)
{
    hf_tx_sql(tx, "SELECT count(*) FROM booking WHERE room = 7 AND day = '2027-03-01'", NULL, 0);
    if (hf_tx_int(tx, 0, 0) > 0) /* row 0, column 0 */
        return TAKEN;
    return hf_tx_sql(tx, "INSERT INTO booking VALUES (7, '2027-03-01', $1)", HF_PARAMS(hf_text(guest)));
}

static void execute(PGconn *db, const char *sql)
{
    PGresult *result = PQexec(db, sql);

    if (PQresultStatus(result) != PGRES_COMMAND_OK)
        errx(1, "%s", PQerrorMessage(db));
    PQclear(result);
}

int main(int argc, char *argv[])
{
    hf_error error;

    if (argc != 3)
        errx(1, "usage: book DATABASE GUEST");
    PGconn *db = PQconnectdb(argv[1]);
    if (PQstatus(db) != CONNECTION_OK)
        errx(1, "%s", PQerrorMessage(db));

    execute(db, "BEGIN");
    int status = hf_lock_in(hf_libpq(db), HF_NAMES("room:7:2027-03-01"), 3000,
                            HF_LOCK_IN_OPTIONS(.work = book, .arg = argv[2]), &error);
    if (status != HF_OK && !(status == HF_EWORK && error.sys == TAKEN))
        errx(1, "%s", error.text); /* the server rolls back when the connection closes */
    execute(db, status == HF_OK ? "COMMIT" : "ROLLBACK");
    puts(status == HF_OK ? "booked" : "the room is taken");
    PQfinish(db);
    return 0;
}
