/* SPDX-License-Identifier: MIT */
#include "driver.h"

#include <err.h>
#include <holdfast/libpq.h>

const char *const driver_placeholders[2] = {"$1", "$2"};

hf_db driver_connect(const char *url, const char *charset)
{
    PGconn *conn = PQconnectdb(url);

    if (PQstatus(conn) != CONNECTION_OK || (charset != NULL && PQsetClientEncoding(conn, charset) != 0))
        errx(1, "%s", PQerrorMessage(conn));
    return hf_libpq(conn);
}

void driver_close(hf_db db)
{
    PQfinish(db.connection);
}

const char *driver_send(hf_db db, const char *sql)
{
    PQclear(PQexec(db.connection, sql));
    return *PQerrorMessage(db.connection) != '\0' ? PQerrorMessage(db.connection) : NULL;
}

void driver_leave_unread(hf_db db)
{
    PQsendQuery(db.connection, "SELECT 1");
}
