/* SPDX-License-Identifier: MIT */
/* See by_hand.h: MySQL or MariaDB. The statements are text, as in most of their drivers. */
#include <mysql.h>
#include <stdio.h>

#include "by_hand.h"
#include "fail.h"

/* The name goes between the two parts. The benchmark's names need no escaping. */
static const char *const statements[STATEMENTS][2] = {
    [ROW_INSERT] = {"INSERT INTO by_hand VALUES ('", "', 'somebody')"},
    [ROW_DELETE] = {"DELETE FROM by_hand WHERE name = '", "' AND owner = 'somebody'"},
    [ADVISORY_LOCK] = {"SELECT 1 FROM DUAL WHERE GET_LOCK('", "', 600)"},
    [ADVISORY_UNLOCK] = {"SELECT 1 FROM DUAL WHERE RELEASE_LOCK('", "')"},
};

const char *by_hand_version(void)
{
    static char text[64];

    snprintf(text, sizeof text, "Connector/C %s", mysql_get_client_info());
    return text;
}

connection *by_hand_connect(const char *url)
{
    MYSQL   *mysql = mysql_init(NULL);
    char     user[64], host[64], database[64];
    unsigned port;

    if (sscanf(url, "mysql://%63[^@]@%63[^:]:%u/%63s", user, host, &port, database) != 4)
        agent_fail("URL", url);
    if (mysql_real_connect(mysql, host, user, NULL, database, port, NULL, 0) == NULL ||
        mysql_query(mysql, "CREATE TABLE IF NOT EXISTS by_hand (name VARBINARY(64) PRIMARY KEY, owner VARBINARY(64))"
                           " ENGINE=InnoDB") != 0)
        agent_fail("connect", mysql_error(mysql));
    return (connection *)mysql;
}

bool by_hand_run(connection *c, enum statement statement, const char *name)
{
    MYSQL *mysql = (MYSQL *)c;
    char   sql[700];

    snprintf(sql, sizeof sql, "%s%s%s", statements[statement][0], name, statements[statement][1]);
    if (mysql_query(mysql, sql) == 0) {
        mysql_free_result(mysql_store_result(mysql));
        if (mysql_affected_rows(mysql) == 1)
            return true;
    }
    fprintf(stderr, "%s: %s\n", sql, mysql_error(mysql));
    return false;
}
