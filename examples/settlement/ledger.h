/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_LEDGER_H
#define SETTLEMENT_LEDGER_H

/*
 * The payment ledger simulates a remote payment gateway. It has two calls, each of which takes a few milliseconds.
 *
 * Both calls are guarded. The ledger does not deduplicate: every accepted call charges.
 * With versions it is an ordinary table, which orders_charge() writes in the transaction that updates the order.
 */
#include <stdbool.h>
#include <stdint.h>

struct db;
struct ledger;
struct orders;

enum ledger_reply {
    LEDGER_NOTHING,  /* status: never charged, never declined */
    LEDGER_CHARGED,  /* charged, earlier (status) or by this call (charge) */
    LEDGER_DECLINED, /* no money moved */
    LEDGER_REFUSED   /* the stamp is stale; nothing was done */
};

#define LEDGER_MAX_CENTS 4000 /* larger charges are declined */

/* `location` is a file or a database server (db/db.h). ledger_create() drops existing tables. */
struct ledger *ledger_create(const char *location);
struct ledger *ledger_open(const char *location, int64_t delay_us); /* a round trip takes 1 to 2 delays */
void           ledger_close(struct ledger *ledger);
void           ledger_remove(const char *location);

enum ledger_reply ledger_status(struct ledger *ledger, const char *order, const char *stamp);
enum ledger_reply ledger_charge(struct ledger *ledger, const char *order, int64_t amount_cents, const char *stamp);

/* Sleeps for the one-way network latency. */
void ledger_delay(const struct ledger *ledger);

/* Decide whether to charge or decline, and insert the entry within the caller's transaction. */
enum ledger_reply ledger_decide(int64_t amount_cents);
void              ledger_insert(struct db *db, const char *order, int64_t amount_cents);

/* Counts for the final report. */
int64_t ledger_charges(struct ledger *ledger, const char *order); /* how often this order was charged */
int64_t ledger_count_charged(struct ledger *ledger);              /* orders charged at least once */
int64_t ledger_count_double(struct ledger *ledger);               /* charges beyond the first of an order */
int64_t ledger_count_declined(struct ledger *ledger);             /* orders declined */
int64_t ledger_count_refused(struct ledger *ledger);              /* calls refused for their stamp */
int64_t ledger_cents_double(struct ledger *ledger);               /* money taken beyond the first charge of an order */

/* Counts orders on which the orders database and the ledger disagree: settled but not charged, charged but not
 * settled, or charged with a different amount. */
int64_t ledger_count_disagreeing(struct ledger *ledger, struct orders *orders);

#endif
