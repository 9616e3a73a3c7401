/* SPDX-License-Identifier: MIT */

/* Adds 10 to a balance in PostgreSQL, in a guarded transaction: deposit STORE DATABASE. The database needs the guards
 * ("holdfast schema --guards postgresql") and a table account (id, balance). */
#include <err.h>
#include <holdfast/libpq.h>

/* If the query fails or finds no row, the update is not sent, and hf_transact() reports why. */
static int deposit(hf_tx *tx, void *arg)
{
    (void)arg;
    hf_tx_sql(tx, "SELECT balance FROM account WHERE id = 1", NULL, 0);
    int64_t balance = hf_tx_int(tx, 0, 0);
    return hf_tx_sql(tx, "UPDATE account SET balance = $1 WHERE id = 1", HF_PARAMS(hf_int(balance + 10)));
}

int main(int argc, char *argv[])
{
    hf_client *client;
    hf_error   error = {.text = "usage: deposit STORE DATABASE"};

    if (argc != 3 || hf_open(&client, argv[1], NULL, &error) != HF_OK)
        errx(1, "%s", error.text);
    PGconn *db = PQconnectdb(argv[2]);
    if (PQstatus(db) != CONNECTION_OK)
        errx(1, "%s", PQerrorMessage(db));

    int status = hf_transact(client, HF_NAMES("account:1"), 3000, hf_libpq(db), deposit, NULL, NULL, NULL, &error);
    if (status != HF_OK)
        warnx("%s", error.text);
    PQfinish(db);
    hf_close(client, 1000);
    return status != HF_OK;
}
