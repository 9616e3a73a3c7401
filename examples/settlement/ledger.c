/* SPDX-License-Identifier: MIT */

/*
 * The payment ledger. Network latency is simulated outside the transaction: one sleep for the request, and one for
 * the reply.
 */
#include "ledger.h"

#include "db/db.h"
#include "orders.h"
#include "support/clock.h"
#include "support/die.h"

#include <stdlib.h>

struct ledger {
    struct db *db;
    int64_t    delay_us;
};

static const char *const drop[] = {"DROP TABLE IF EXISTS settlement_entries", "DROP TABLE IF EXISTS settlement_refused",
                                   NULL};

static const char *const schema[] = {
    "CREATE TABLE settlement_entries(id VARCHAR(24) NOT NULL, answer INTEGER NOT NULL, amount_cents BIGINT NOT NULL)",
    "CREATE INDEX settlement_entries_by_id ON settlement_entries(id)",
    "CREATE TABLE settlement_refused(id VARCHAR(24) NOT NULL)", NULL};

struct ledger *ledger_open(const char *location, int64_t delay_us)
{
    struct ledger *ledger = malloc(sizeof *ledger);
    if (ledger == NULL)
        die("out of memory");
    *ledger = (struct ledger){db_open(location), delay_us};
    return ledger;
}

struct ledger *ledger_create(const char *location)
{
    struct ledger *ledger = ledger_open(location, 0);
    db_script(ledger->db, drop);
    db_script(ledger->db, schema);
    db_create_guards(ledger->db);
    return ledger;
}

void ledger_close(struct ledger *ledger)
{
    db_close(ledger->db);
    free(ledger);
}

void ledger_remove(const char *location)
{
    struct ledger *ledger = ledger_open(location, 0);
    db_script(ledger->db, drop);
    ledger_close(ledger);
}

void ledger_delay(const struct ledger *ledger)
{
    if (ledger->delay_us == 0)
        return;
    clock_sleep_us(ledger->delay_us / 2 + rand() % (ledger->delay_us / 2 + 1));
}

enum ledger_reply ledger_decide(int64_t amount_cents)
{
    return amount_cents > LEDGER_MAX_CENTS ? LEDGER_DECLINED : LEDGER_CHARGED;
}

void ledger_insert(struct db *db, const char *order, int64_t amount_cents)
{
    db_run(db, "INSERT INTO settlement_entries VALUES(?, ?, ?)", "sii", order, (int64_t)ledger_decide(amount_cents),
           amount_cents);
}

static enum ledger_reply ledger_refuse(struct ledger *ledger, const char *order)
{
    db_run(ledger->db, "INSERT INTO settlement_refused VALUES(?)", "s", order);
    return LEDGER_REFUSED;
}

enum ledger_reply ledger_status(struct ledger *ledger, const char *order, const char *stamp)
{
    ledger_delay(ledger);
    if (!db_begin_guarded(ledger->db, stamp))
        return ledger_refuse(ledger, order);
    int64_t reply = db_number(ledger->db, "SELECT min(answer) FROM settlement_entries WHERE id = ?", "s", order);
    db_commit(ledger->db); /* only a committed guard shuts earlier holders out */
    ledger_delay(ledger);
    return (enum ledger_reply)reply;
}

enum ledger_reply ledger_charge(struct ledger *ledger, const char *order, int64_t amount_cents, const char *stamp)
{
    ledger_delay(ledger);
    if (!db_begin_guarded(ledger->db, stamp))
        return ledger_refuse(ledger, order);
    ledger_insert(ledger->db, order, amount_cents);
    db_commit(ledger->db);
    ledger_delay(ledger);
    return ledger_decide(amount_cents);
}

int64_t ledger_charges(struct ledger *ledger, const char *order)
{
    return db_number(ledger->db, "SELECT count(*) FROM settlement_entries WHERE id = ? AND answer = ?", "si", order,
                     (int64_t)LEDGER_CHARGED);
}

int64_t ledger_count_charged(struct ledger *ledger)
{
    return db_number(ledger->db, "SELECT count(DISTINCT id) FROM settlement_entries WHERE answer = ?", "i",
                     (int64_t)LEDGER_CHARGED);
}

int64_t ledger_count_double(struct ledger *ledger)
{
    return db_number(ledger->db, "SELECT count(*) - count(DISTINCT id) FROM settlement_entries WHERE answer = ?", "i",
                     (int64_t)LEDGER_CHARGED);
}

int64_t ledger_count_declined(struct ledger *ledger)
{
    return db_number(ledger->db, "SELECT count(DISTINCT id) FROM settlement_entries WHERE answer = ?", "i",
                     (int64_t)LEDGER_DECLINED);
}

int64_t ledger_count_refused(struct ledger *ledger)
{
    return db_number(ledger->db, "SELECT count(*) FROM settlement_refused", "");
}

int64_t ledger_cents_double(struct ledger *ledger)
{
    return db_number(ledger->db,
                     "SELECT sum(taken - once) FROM (SELECT sum(amount_cents) AS taken, min(amount_cents) AS once"
                     " FROM settlement_entries WHERE answer = ? GROUP BY id) of_each",
                     "i", (int64_t)LEDGER_CHARGED);
}

struct audit {
    struct ledger *ledger;
    int64_t        disagreeing;
};

static void audit_order(const char *order, enum order_status status, int64_t amount_cents, void *arg)
{
    struct audit *audit = arg;
    struct db    *db = audit->ledger->db;
    db_run(db,
           "SELECT sum(CASE WHEN answer = 1 THEN 1 ELSE 0 END), sum(CASE WHEN answer = 2 THEN 1 ELSE 0 END),"
           " sum(CASE WHEN amount_cents <> ? THEN 1 ELSE 0 END) FROM settlement_entries WHERE id = ?",
           "is", amount_cents, order);
    bool charged = db_int(db, 0, 0) > 0, declined = db_int(db, 0, 1) > 0, other_amount = db_int(db, 0, 2) > 0;
    audit->disagreeing += (status == ORDER_SETTLED) != charged || (status == ORDER_FAILED && !declined) || other_amount;
}

int64_t ledger_count_disagreeing(struct ledger *ledger, struct orders *orders)
{
    struct audit audit = {ledger, 0};
    orders_each(orders, audit_order, &audit);
    return audit.disagreeing;
}
