/* SPDX-License-Identifier: MIT */

/* Settles an order exactly once, however often it is run: order ORDER. It needs no server. */
#include <err.h>
#include <holdfast/sqlite3.h>
#include <stdio.h>

/* If one of these calls fails, the others do nothing, and the transaction is rolled back. */
static int charge(hf_tx *tx, void *order)
{
    hf_tx_sql(tx, "INSERT INTO charge VALUES (?, ?) RETURNING rowid", HF_PARAMS(hf_text(order), hf_int(2500)));
    return hf_tx_resultf(tx, "receipt %s", hf_tx_text(tx, 0, 0));
}

int main(int argc, char *argv[])
{
    sqlite3   *db;
    hf_client *client;
    hf_outcome outcome = HF_OUTCOME_INIT;
    hf_error   error;

    if (argc != 2 || sqlite3_open("shop.db", &db) != SQLITE_OK)
        errx(1, "usage: order ORDER, in a folder where it can write shop.db");
    sqlite3_busy_timeout(db, 5000);
    if (sqlite3_exec(db, "CREATE TABLE IF NOT EXISTS charge (order_id TEXT, cents INT)", NULL, NULL, NULL) != SQLITE_OK)
        errx(1, "%s", sqlite3_errmsg(db));
    if (hf_install_guards(hf_sqlite3(db), &error) != HF_OK || hf_open(&client, NULL, NULL, &error) != HF_OK ||
        hf_transact(client, HF_NAMES("account:7"), HF_FOREVER, hf_sqlite3(db), charge, argv[1],
                    HF_TX_OPTIONS(.key = argv[1], .request = "25 EUR"), &outcome, &error) != HF_OK)
        errx(1, "%s", error.text);
    printf("%s: %s\n", outcome.ran ? "paid" : "already paid", outcome.result);

    hf_outcome_free(&outcome);
    hf_close(client, 1000);
    return sqlite3_close(db);
}
