/* SPDX-License-Identifier: MIT */
/* Settles the order of README.md twice, and expects one charge. */
#include <err.h>
#include <holdfast/sqlite3.h>

#pragma GCC diagnostic ignored "-Wunused-parameter"
#include "readme.inc"

int main(void)
{
    sqlite3      *db;
    sqlite3_stmt *query;
    hf_client    *client;
    hf_error      error;

    if (sqlite3_open(":memory:", &db) != SQLITE_OK ||
        sqlite3_exec(db, "CREATE TABLE account AS SELECT 7 AS id, 100 AS balance", NULL, NULL, NULL) != SQLITE_OK)
        errx(1, "%s", sqlite3_errmsg(db));
    if (hf_install_guards(hf_sqlite3(db), &error) != HF_OK || hf_open(&client, NULL, NULL, &error) != HF_OK)
        errx(1, "%s", error.text);
    for (int delivery = 0; delivery < 2; delivery++)
        if (settle(client, db, &error) != HF_OK)
            errx(1, "%s", error.text);

    sqlite3_prepare_v2(db, "SELECT balance FROM account", -1, &query, NULL);
    if (sqlite3_step(query) != SQLITE_ROW || sqlite3_column_int(query, 0) != 75)
        errx(1, "the order was not charged exactly once");
    sqlite3_finalize(query);
    sqlite3_close(db);
    return hf_close(client, 1000);
}
