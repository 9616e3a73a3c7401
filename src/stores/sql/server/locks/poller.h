/* SPDX-License-Identifier: MIT */
/*
 * Polls for all waiters of a client that get no notification. One request reads the queues of those that are due, and
 * the poller wakes each waiter that now fits or has lost its row. A poll decides nothing: the waiter's attempt does.
 *
 * A waiter is idle once it has backed off fully. Many idle waiters take turns, in random samples at even intervals, so
 * the client soon notices when their queues begin to move. Each one that it wakes pays for an extra request.
 *
 * If the idle waiters that are next for a mutex or a write lock do not fit into one request, *scans* replace their
 * polls: the server reads all queues, and names the claims of this client that have become first. When fewer waiters
 * remain, a series of extra scans goes on for as long as they are quicker than polls.
 *
 * If a client polls for more than 500 names, a waiter may need 10 seconds to notice that it was removed from its queue.
 */
#ifndef HF_STORES_DATABASE_POLLER_H
#define HF_STORES_DATABASE_POLLER_H

#include "stores/sql/server/client/state.h"

void hf__db_poller_init(hf__db *db);

/* Ends the thread. db->closing has cancelled its request. */
void hf__db_poller_finish(hf__db *db);

/* Polls for the waiter from `ms` on, until it is woken or its poll_us is cleared. Returns false if the thread cannot be
 * started. The caller holds the waiters' mutex. */
bool hf__db_poller_add(hf__db *db, hf__db_waiter *waiter, int64_t ms);

#endif
