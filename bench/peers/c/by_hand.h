/* SPDX-License-Identifier: MIT */
/* One database's part of the locks by hand in orders_by_hand.c. Each program links one implementation. */
#ifndef HF_BENCH_PEERS_BY_HAND_H
#define HF_BENCH_PEERS_BY_HAND_H

#include <stdbool.h>

enum statement { ROW_INSERT, ROW_DELETE, ADVISORY_LOCK, ADVISORY_UNLOCK, STATEMENTS };

typedef struct connection connection;

const char *by_hand_version(void);

/* Connects, and creates the table if it is missing. Exits on failure. */
connection *by_hand_connect(const char *url);

/* Runs the statement in one round trip, with autocommit. Returns whether it acquired or released the name. */
bool by_hand_run(connection *c, enum statement statement, const char *name);

#endif
