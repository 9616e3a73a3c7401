/* SPDX-License-Identifier: MIT */

/* The orders database, shared by all workers. */
#include "orders.h"

#include "db/db.h"
#include "support/clock.h"
#include "support/die.h"

#include <stdio.h>
#include <stdlib.h>

#define ANY_VERSION INT64_C(-1)

struct orders {
    struct db *db;
};

static const char *const drop[] = {"DROP TABLE IF EXISTS settlement_orders", "DROP TABLE IF EXISTS settlement_late",
                                   NULL};

static const char *const schema[] = {"CREATE TABLE settlement_orders("
                                     "  id VARCHAR(24) PRIMARY KEY,"
                                     "  amount_cents BIGINT NOT NULL,"
                                     "  status INTEGER NOT NULL DEFAULT 0,"
                                     "  version BIGINT NOT NULL DEFAULT 0,"
                                     "  since_ms BIGINT NOT NULL DEFAULT 0," /* settling since */
                                     "  line INTEGER NOT NULL,"              /* index of the first request */
                                     "  copies INTEGER NOT NULL DEFAULT 1)", /* number of requests */
                                     "CREATE INDEX settlement_settling ON settlement_orders(status, since_ms)",
                                     "CREATE TABLE settlement_late(id VARCHAR(24) NOT NULL)", NULL};

struct orders *orders_open(const char *location)
{
    struct orders *orders = malloc(sizeof *orders);
    if (orders == NULL)
        die("out of memory");
    orders->db = db_open(location);
    return orders;
}

struct orders *orders_create(const char *location, const struct requests *requests)
{
    struct orders *orders = orders_open(location);
    db_script(orders->db, drop);
    db_script(orders->db, schema);
    db_create_guards(orders->db);
    db_begin(orders->db);
    for (size_t i = 0; i < requests->count; i++)
        if (db_run(orders->db, "UPDATE settlement_orders SET copies = copies + 1 WHERE id = ?", "s",
                   requests->list[i].order) == 0)
            db_run(orders->db, "INSERT INTO settlement_orders(id, amount_cents, line) VALUES(?, ?, ?)", "sii",
                   requests->list[i].order, requests->list[i].amount_cents, (int64_t)i);
    db_commit(orders->db);
    return orders;
}

void orders_close(struct orders *orders)
{
    db_close(orders->db);
    free(orders);
}

void orders_remove(const char *location)
{
    struct orders *orders = orders_open(location);
    db_script(orders->db, drop);
    orders_close(orders);
}

static bool orders_refuse(struct orders *orders, const char *order)
{
    db_run(orders->db, "INSERT INTO settlement_late VALUES(?)", "s", order);
    return false;
}

/* Reads an order's row. Ends the program if the row is missing. */
static enum order_status order_read(struct orders *orders, const char *order, int64_t *version)
{
    if (db_run(orders->db, "SELECT status, version FROM settlement_orders WHERE id = ?", "s", order) == 0)
        die("no order %s", order);
    *version = db_int(orders->db, 0, 1);
    return (enum order_status)db_int(orders->db, 0, 0);
}

/* Optimistic write. If two workers read the same version, one of them matches no row: the server makes the second
 * wait for the first one's commit, and then checks the version again. */
static bool order_write(struct orders *orders, const char *order, int64_t version, enum order_status status)
{
    static const char sql[] = "UPDATE settlement_orders SET status = ?, since_ms = ?, version = version + 1"
                              " WHERE id = ? AND (version = ? OR ? < 0)";
    if (db_run(orders->db, sql, "iisii", (int64_t)status, clock_ms(), order, version, version) == 0)
        return orders_refuse(orders, order);
    return true;
}

static bool order_is_unfinished(enum order_status status)
{
    return status == ORDER_OPEN || status == ORDER_SETTLING;
}

enum order_status orders_status(struct orders *orders, const char *order)
{
    int64_t version;
    return order_read(orders, order, &version);
}

bool orders_begin(struct orders *orders, const char *order, const char *stamp, enum order_status *was)
{
    if (!db_begin_guarded(orders->db, stamp))
        return orders_refuse(orders, order);
    *was = orders_status(orders, order);
    if (order_is_unfinished(*was))
        order_write(orders, order, ANY_VERSION, ORDER_SETTLING);
    db_commit(orders->db);
    return true;
}

bool orders_finish(struct orders *orders, const char *order, const char *stamp, enum order_status status)
{
    if (!db_begin_guarded(orders->db, stamp))
        return orders_refuse(orders, order);
    order_write(orders, order, ANY_VERSION, status);
    db_commit(orders->db);
    return true;
}

/* Needs no transaction: the version check detects any write between the read and the update. */
bool orders_begin_version(struct orders *orders, const char *order, bool any, int64_t *version, enum order_status *was)
{
    int64_t read;
    *was = order_read(orders, order, &read);
    *version = any ? ANY_VERSION : read + 1;
    return !order_is_unfinished(*was) || order_write(orders, order, any ? ANY_VERSION : read, ORDER_SETTLING);
}

bool orders_charge(struct orders *orders, const char *order, int64_t amount_cents, int64_t version,
                   enum ledger_reply *payment)
{
    *payment = ledger_decide(amount_cents);
    db_begin(orders->db);
    bool allowed = order_write(orders, order, version, *payment == LEDGER_CHARGED ? ORDER_SETTLED : ORDER_FAILED);
    if (allowed)
        ledger_insert(orders->db, order, amount_cents);
    db_commit(orders->db);
    return allowed;
}

/* Copies the rows first, so that the callback may run statements. */
void orders_each_settling(struct orders *orders, int64_t for_ms, unfinished_fn *each, void *arg)
{
    static const char sql[] =
        "SELECT id, amount_cents FROM settlement_orders WHERE status = 1 AND since_ms <= ? ORDER BY since_ms";
    int                count = db_run(orders->db, sql, "i", clock_ms() - for_ms);
    struct unfinished *list = calloc((size_t)count + 1, sizeof *list);
    if (list == NULL)
        die("out of memory");
    for (int i = 0; i < count; i++) {
        snprintf(list[i].order, sizeof list[i].order, "%s", db_text(orders->db, i, 0));
        list[i].amount_cents = db_int(orders->db, i, 1);
    }
    for (int i = 0; i < count; i++)
        each(&list[i], arg);
    free(list);
}

void orders_each(struct orders *orders, order_fn *each, void *arg)
{
    int count = db_run(orders->db, "SELECT id, status, amount_cents FROM settlement_orders", "");
    for (int i = 0; i < count; i++)
        each(db_text(orders->db, i, 0), (enum order_status)db_int(orders->db, i, 1), db_int(orders->db, i, 2), arg);
}

int64_t orders_count(struct orders *orders)
{
    return db_number(orders->db, "SELECT count(*) FROM settlement_orders", "");
}

int64_t orders_count_status(struct orders *orders, enum order_status status)
{
    return db_number(orders->db, "SELECT count(*) FROM settlement_orders WHERE status = ?", "i", (int64_t)status);
}

int64_t orders_count_refused(struct orders *orders)
{
    return db_number(orders->db, "SELECT count(*) FROM settlement_late", "");
}

bool orders_find(struct orders *orders, int64_t *line, int copies, int64_t max_cents, char order[24])
{
    bool found = db_run(orders->db,
                        "SELECT id, line FROM settlement_orders WHERE line >= ? AND copies >= ? AND copies <= ?"
                        " AND amount_cents <= ? ORDER BY line LIMIT 1",
                        "iiii", *line, (int64_t)copies, copies > 0 ? (int64_t)copies : INT32_MAX, max_cents) > 0;
    if (!found)
        return false;
    snprintf(order, 24, "%s", db_text(orders->db, 0, 0));
    *line = db_int(orders->db, 0, 1);
    return true;
}
