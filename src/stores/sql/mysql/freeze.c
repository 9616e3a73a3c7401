/* SPDX-License-Identifier: MIT */
/* See freeze.h. */
#include "stores/sql/mysql/freeze.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"

#define OUT_OF_RANGE 1690
#define READ_ONLY 1290

/* Depending on the server, read_only is a number or one of several words. */
#define IS_FROZEN(transaction_read_only)                                                                               \
    "(CONCAT(@@global.read_only) NOT IN ('0','OFF') OR @@global." transaction_read_only ")"

/* SIGNAL cannot have a condition outside a routine, so this adds 1 to the largest integer. The server quotes the sum in
 * its error. */
#define CHECK "SET @holdfast_frozen=~0+" IS_FROZEN("transaction_read_only")

/* MariaDB before 11.1 has numbers, and adds them in half the time. A word would add nothing. So a later server, to
 * which a proxy may move the connection, also runs the comment. */
#define NUMERIC_CHECK                                                                                                  \
    "SET @holdfast_frozen=~0+@@global.read_only+@@global.tx_read_only"                                                 \
    "/*M!110100 +(CONCAT(@@global.read_only) NOT IN ('0','OFF')) */"

_Static_assert(sizeof CHECK <= HF__MY_FREEZE_CHECK_SIZE && sizeof NUMERIC_CHECK <= HF__MY_FREEZE_CHECK_SIZE,
               "each check fits");

/* No account overrides ALTER DATABASE ... READ ONLY, so a write need not ask for it. MariaDB skips this comment. */
#define OR_SCHEMA_IS_FROZEN                                                                                            \
    " /*!80022 OR EXISTS(SELECT 1 FROM information_schema.schemata_extensions"                                         \
    " WHERE schema_name=DATABASE() AND INSTR(options,'READ ONLY=1')) */"

void hf__my_read_only_query(const void *arg, char sql[HF__READ_ONLY_SQL_SIZE])
{
    const hf__my_conn *conn = arg;

    snprintf(sql, HF__READ_ONLY_SQL_SIZE, "SELECT %s" OR_SCHEMA_IS_FROZEN,
             conn->says_tx ? IS_FROZEN("tx_read_only") : IS_FROZEN("transaction_read_only"));
}

const char *hf__my_freeze_check(const hf__my_conn *conn)
{
    return conn->says_tx ? NUMERIC_CHECK : CHECK;
}

bool hf__my_has_met_freeze(const hf__my_conn *conn)
{
    return mysql_errno(conn->mysql) == OUT_OF_RANGE && strstr(mysql_error(conn->mysql), "read_only") != NULL;
}

int hf__my_fail_frozen(const hf__my_conn *conn, hf__reply *reply, hf_error *err)
{
    reply->error_class = HF__ERROR_LOST; /* a new connection may reach the new primary */
    hf__fail(err, HF_EUNREACHABLE,
             "the lock database %s: it was made read-only (read_only or transaction_read_only); a server that takes "
             "writes is needed",
             conn->target->url);
    if (err != NULL)
        err->sys = READ_ONLY;
    return HF_EUNREACHABLE;
}
