/* SPDX-License-Identifier: MIT */

/*
 * A worker of examples/settlement that takes its requests from the test, and not from the demo's shared memory.
 *
 *      spring_c_worker create DATABASE INPUT      creates the demo's tables and the guards
 *      spring_c_worker serve DATABASE STORE       replies to each line "ORDER CENTS POINT"
 *
 * At POINT it prints "paused", and waits for a line. The point "-" is never reached.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "demo/run.h"
#include "support/die.h"

#define SHORT_WATCHDOG_MS 2000

static const char *const points[] = {
    [POINT_BEGIN] = "begin", [POINT_QUERY] = "query", [POINT_CHARGE] = "charge", [POINT_FINISH] = "finish"};

static const char *const replies[] = {[REPLY_SETTLED] = "settled",
                                      [REPLY_DECLINED] = "declined",
                                      [REPLY_PROCESSING] = "processing",
                                      [REPLY_ALREADY] = "already",
                                      [REPLY_GIVEN_UP] = "given up"};

static void pause_once(enum point point, const char *order, void *arg)
{
    char *wanted = arg, line[16];

    (void)order;
    if (strcmp(wanted, points[point]) != 0)
        return;
    *wanted = '\0';
    puts("paused");
    if (scanf("%15s", line) != 1)
        die("the test has ended");
}

static void serve(const char *database, const char *store)
{
    char              order[24], point[16];
    int64_t           cents;
    hf_error          err;
    struct settlement job = {.orders = orders_open(database),
                             .ledger = ledger_open(database, LEDGER_DELAY_US),
                             .at = pause_once,
                             .arg = point};

    if (hf_open(&job.client, store, HF_CLIENT_OPTIONS(.watchdog_ms = SHORT_WATCHDOG_MS), &err) != HF_OK)
        die("%s", err.text);
    setvbuf(stdout, NULL, _IOLBF, 0);
    /* NOLINTNEXTLINE(cert-err34-c): 18 digits cannot overflow */
    while (scanf("%23s %18" SCNd64 " %15s", order, &cents, point) == 3)
        puts(replies[settle(&job, order, cents, SETTLE_WAIT_MS)]);
    hf_close(job.client, 1000);
    ledger_close(job.ledger);
    orders_close(job.orders);
}

static void create(const char *database, const char *input)
{
    struct requests requests;

    requests_read(&requests, input);
    orders_close(orders_create(database, &requests));
    ledger_close(ledger_create(database));
    requests_free(&requests);
}

int main(int argc, char *argv[])
{
    if (argc == 4 && strcmp(argv[1], "create") == 0)
        create(argv[2], argv[3]);
    else if (argc == 4 && strcmp(argv[1], "serve") == 0)
        serve(argv[2], argv[3]);
    else
        die("usage: spring_c_worker create DATABASE INPUT | serve DATABASE STORE");
    return 0;
}
