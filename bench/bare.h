/* SPDX-License-Identifier: MIT */
/* The baseline of the database benchmarks: one connection through the server's client library, without Holdfast. */
#ifndef BENCH_BARE_H
#define BENCH_BARE_H

#include <stdbool.h>
#include <stdint.h>

/* Connects to this port on 127.0.0.1. Exits on failure. */
void bare_open(int port);
void bare_close(void);

/* Runs one statement and returns the first column of its first row as a number, or 0. Exits on failure. */
int64_t bare_run(const char *sql);

extern const char *const bare_insert, *const bare_delete; /* printf formats that take the row's key */
extern const char *const bare_table[2];                   /* statements that drop and create the table */
extern const char *const bare_prepare;                    /* enables the server's counters; may be NULL */
extern const char *const bare_statements;                 /* query for the server's statement count */
extern const char *const bare_deadlocks;                  /* query for the server's deadlock count */

#endif
