/* SPDX-License-Identifier: MIT */
/* See by_hand.h: PostgreSQL, with prepared statements. */
#include <libpq-fe.h>
#include <stdio.h>
#include <string.h>

#include "by_hand.h"
#include "fail.h"

static const struct {
    const char *name, *sql;
} statements[STATEMENTS] = {
    [ROW_INSERT] = {"insert", "INSERT INTO by_hand VALUES ($1, 'somebody') ON CONFLICT DO NOTHING"},
    [ROW_DELETE] = {"delete", "DELETE FROM by_hand WHERE name = $1 AND owner = 'somebody'"},
    [ADVISORY_LOCK] = {"lock", "SELECT pg_advisory_lock(hashtextextended($1, 0))"},
    [ADVISORY_UNLOCK] = {"unlock", "SELECT WHERE pg_advisory_unlock(hashtextextended($1, 0))"},
};

static void must(PGconn *pg, PGresult *result)
{
    if (PQresultStatus(result) != PGRES_COMMAND_OK)
        agent_fail("prepare", PQerrorMessage(pg));
    PQclear(result);
}

const char *by_hand_version(void)
{
    static char text[32];

    snprintf(text, sizeof text, "libpq %d.%d", PQlibVersion() / 10000, PQlibVersion() % 10000);
    return text;
}

connection *by_hand_connect(const char *url)
{
    PGconn *pg = PQconnectdb(url);

    if (PQstatus(pg) != CONNECTION_OK)
        agent_fail("connect", PQerrorMessage(pg));
    must(pg, PQexec(pg, "CREATE TABLE IF NOT EXISTS by_hand (name text PRIMARY KEY, owner text)"));
    for (int i = 0; i < STATEMENTS; i++)
        must(pg, PQprepare(pg, statements[i].name, statements[i].sql, 1, NULL));
    return (connection *)pg;
}

bool by_hand_run(connection *c, enum statement statement, const char *name)
{
    PGresult *result = PQexecPrepared((PGconn *)c, statements[statement].name, 1, &name, NULL, NULL, 0);
    bool      ok = strcmp(PQcmdTuples(result), "1") == 0;

    if (!ok)
        fprintf(stderr, "%s of %s: %s\n", statements[statement].name, name, PQresultErrorMessage(result));
    PQclear(result);
    return ok;
}
