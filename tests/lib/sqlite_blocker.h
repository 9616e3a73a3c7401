/* SPDX-License-Identifier: MIT */
/*
 * Makes the store of store_begin("sqlite:") unresponsive. It holds the database's write lock, as a process does that
 * is stopped inside a transaction.
 */
#ifndef HF_TESTS_LIB_SQLITE_BLOCKER_H
#define HF_TESTS_LIB_SQLITE_BLOCKER_H

#include "lib/apitest.h"

/* Returns when the lock is held. */
void block(void);
void unblock(void);
bool is_blocked(void);

#endif
