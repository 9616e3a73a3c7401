/* SPDX-License-Identifier: MIT */
/*
 * peers_settle METHOD REDIS_URL DATABASE_URL ACCOUNT SECONDS
 *
 * One server of settle.py, which describes the methods. It prints "ready", waits for the end of its input, and settles
 * one order after another. It prints the microseconds that each has taken.
 */
#include <err.h>
#include <holdfast/libpq.h>
#include <time.h>
#include <unistd.h>

#include "agent.h"

#define CHECK "SELECT 1 FROM orders WHERE id = $1 AND status = 'paid'"
#define READ "SELECT balance FROM account WHERE id = $1"
#define WRITE "UPDATE account SET balance = $2 WHERE id = $1"
#define RECORD "INSERT INTO orders VALUES ($1, 'paid')"

static const char *method, *account;
static char        order[64];
static PGconn     *db;
static hf_client  *client;
static owner      *bare_lock;

/* Returns the first value, or 0 without one. */
static long run(const char *sql, const char *first, const char *second)
{
    PGresult *result =
        PQexecParams(db, sql, (first != NULL) + (second != NULL), NULL, (const char *[]){first, second}, NULL, NULL, 0);
    long value = PQntuples(result) > 0 ? strtol(PQgetvalue(result, 0, 0), NULL, 10) : 0;

    if (PQresultStatus(result) == PGRES_FATAL_ERROR)
        errx(1, "%s", PQerrorMessage(db));
    PQclear(result);
    return value;
}

static void settle_by_hand(void)
{
    char balance[32];

    agent_library.acquire(bare_lock);
    run("BEGIN", NULL, NULL);
    if (run(CHECK, order, NULL) == 0) {
        snprintf(balance, sizeof balance, "%ld", run(READ, account, NULL) + 1);
        run(WRITE, account, balance);
        run(RECORD, order, NULL);
    }
    run("COMMIT", NULL, NULL);
    agent_library.release(bare_lock);
}

static int charge(hf_tx *tx, void *arg)
{
    (void)arg;
    if (strcmp(method, "check") == 0 && hf_tx_sql(tx, CHECK, HF_PARAMS(hf_text(order))) == HF_OK && hf_tx_rows(tx) > 0)
        return 0;
    hf_tx_sql(tx, READ, HF_PARAMS(hf_text(account)));
    hf_tx_sql(tx, WRITE, HF_PARAMS(hf_text(account), hf_int(hf_tx_int(tx, 0, 0) + 1)));
    hf_tx_sql(tx, RECORD, HF_PARAMS(hf_text(order)));
    return hf_tx_resultf(tx, "paid");
}

static void settle_with_holdfast(void)
{
    const hf_tx_options *options = HF_TX_OPTIONS(.key = order, .lock = HF_OPTIONS(.fair = strcmp(method, "fair") == 0));
    hf_error             error;

    if (hf_transact(client, HF_NAMES(account), HF_FOREVER, hf_libpq(db), charge, NULL, options, NULL, &error) != HF_OK)
        errx(1, "%s", error.text);
}

static int64_t now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * INT64_C(1000000) + now.tv_nsec / 1000;
}

static int64_t time_one_order(void)
{
    int64_t begun_us = now_us();

    snprintf(order, sizeof order, "order:%" PRId64 "-%d", begun_us, (int)getpid());
    (client != NULL ? settle_with_holdfast : settle_by_hand)();
    return now_us() - begun_us;
}

static void open_store(const char *url)
{
    hf_error error;

    if (strcmp(method, "by-hand") == 0) {
        agent_library.open(url);
        bare_lock = agent_library.owner_new(account);
    } else if (hf_open(&client, url, NULL, &error) != HF_OK) {
        errx(1, "%s", error.text);
    }
}

int main(int argc, char *argv[])
{
    if (argc != 6)
        errx(64, "usage: peers_settle METHOD REDIS_URL DATABASE_URL ACCOUNT SECONDS");
    method = argv[1];
    account = argv[4];
    open_store(argv[2]);
    db = PQconnectdb(argv[3]);
    for (int i = 0; i < 6; i++) /* PostgreSQL plans a routine's statements anew for the first five calls */
        time_one_order();
    puts("ready");
    fflush(stdout);
    getchar();
    for (int64_t end_us = now_us() + strtol(argv[5], NULL, 10) * INT64_C(1000000); now_us() < end_us;)
        printf("%" PRId64 "\n", time_one_order());
    PQfinish(db);
    return hf_close(client, 1000);
}
