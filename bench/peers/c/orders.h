/* SPDX-License-Identifier: MIT */
/* The interface through which orders.c locks an order. Each program links one implementation. */
#ifndef HF_BENCH_PEERS_ORDERS_H
#define HF_BENCH_PEERS_ORDERS_H

#include <stdbool.h>

#include "fail.h"

/* Opens the process's client, and returns the library's version. `method` is the program's argument. */
const char *orders_open(const char *url, const char *method);

/* Acquires a name, calls orders_work() and releases. Many threads call it at once. Returns false after logging the
 * reason. */
bool orders_pair(const char *name, int wait_ms);
void orders_work(void);

/* These enclose each measurement. orders_end() returns how many held locks were lost, or -1 if none is held. */
void orders_begin(void);
int  orders_end(void);

#endif
