/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_ORDERS_H
#define SETTLEMENT_ORDERS_H

/*
 * The shop's orders database. An order goes from open to settling, and then to settled or failed.
 *
 * Either a guard or the version of the order's row refuses a late write.
 */
#include "ledger.h"
#include "support/requests.h"

struct orders;

enum order_status { ORDER_OPEN, ORDER_SETTLING, ORDER_SETTLED, ORDER_FAILED };

/* `location` is a file or a database server (db/db.h). orders_create() drops existing tables. */
struct orders *orders_create(const char *location, const struct requests *requests);
struct orders *orders_open(const char *location);
void           orders_close(struct orders *orders);
void           orders_remove(const char *location);

/* In one transaction, reads the status into *was and marks the order as settling, unless it is settled or failed.
 * Returns false and leaves the order unchanged if the stamp is stale. */
bool orders_begin(struct orders *orders, const char *order, const char *stamp, enum order_status *was);

/* Marks the order as settled or failed. Returns false and leaves it unchanged if the stamp is stale. */
bool orders_finish(struct orders *orders, const char *order, const char *stamp, enum order_status status);

/* The same two steps for a ledger in the same database, checked by the version instead of the stamp. Pass *version
 * on to orders_charge(), which writes the order and the ledger entry in one transaction. `any` disables the check in
 * both steps, for the control run. */
bool orders_begin_version(struct orders *orders, const char *order, bool any, int64_t *version, enum order_status *was);
bool orders_charge(struct orders *orders, const char *order, int64_t amount_cents, int64_t version,
                   enum ledger_reply *payment);

enum order_status orders_status(struct orders *orders, const char *order);

/* Calls `each` for every order that has been settling for at least this long. */
struct unfinished {
    char    order[24];
    int64_t amount_cents;
};
typedef void unfinished_fn(const struct unfinished *unfinished, void *arg);
void         orders_each_settling(struct orders *orders, int64_t for_ms, unfinished_fn *each, void *arg);

int64_t orders_count(struct orders *orders);
int64_t orders_count_status(struct orders *orders, enum order_status status);
int64_t orders_count_refused(struct orders *orders); /* writes with a stale stamp or version */

/* Calls `each` for every order. */
typedef void order_fn(const char *order, enum order_status status, int64_t amount_cents, void *arg);
void         orders_each(struct orders *orders, order_fn *each, void *arg);

/* Finds the first order at or after *line with this many requests (0: any number) and an amount up to max_cents.
 * Sets *line to its position in the input. */
bool orders_find(struct orders *orders, int64_t *line, int copies, int64_t max_cents, char order[24]);

#endif
