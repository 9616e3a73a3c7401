/* SPDX-License-Identifier: MIT */
/*
 * Each benchmark prints a table of its results and targets. It fails on an error, but not on a missed target.
 * Benchmarks use only <holdfast.h>. They compute ratios per round, so that machine load affects both sides alike.
 */
#ifndef HF_BENCH_H
#define HF_BENCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <holdfast.h>

typedef struct bench_options {
    bool        full;   /* run the long version */
    const char *folder; /* an empty directory that is removed afterwards */
    const char *url;    /* an SQLite store in that directory */
} bench_options;

typedef int bench_fn(const bench_options *options);

typedef struct bench_entry {
    const char *name;
    bench_fn   *run;
} bench_entry;

extern const bench_entry bench_table[]; /* this program's benchmarks, terminated by an empty entry */

bench_fn bench_sqlite;  /* uncontended acquire + release against a bare SQLite loop */
bench_fn bench_reentry; /* re-entry against a recursive pthread mutex and two clock reads */
bench_fn bench_handoff; /* hand-over latency between processes */
bench_fn bench_waiters; /* the cost of 50 waiting processes */
bench_fn bench_many;    /* 10,000 names held by one client */

/* Prints the error and exits unless the status is HF_OK. */
void bench_must(int status, const hf_error *err, const char *what);

hf_client *bench_open(const bench_options *options, const hf_client_options *client_options);
hf_lock   *bench_mutex(hf_client *client, const char *name, const hf_options *options);

int64_t bench_now_us(void);
int64_t bench_cpu_us(void);
void    bench_sleep_us(int64_t us);

/* Returns the p-quantile (0 to 1) of the values. Sorts them in place. */
double bench_quantile(double *values, size_t count, double p);

/* Prints one table row: label, value, target, and whether the target was met. The target may be NULL. */
void bench_row(const char *what, const char *value, const char *target, bool met);

#endif
