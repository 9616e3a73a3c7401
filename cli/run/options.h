/* SPDX-License-Identifier: MIT */
/* The command line of `holdfast run`. */
#ifndef CLI_OPTIONS_H
#define CLI_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "run/guardian.h"

enum run_kind { RUN_MUTEX, RUN_READER, RUN_WRITER, RUN_SEMAPHORE };

struct run_options {
    const char      *name;
    char           **argv;     /* the command; ends with NULL */
    char            *shell[4]; /* storage for argv with -c */
    char            *store;    /* --store, including its password, or NULL; free with secret_free() */
    const char      *note;
    enum run_kind    kind;
    bool             fair;
    bool             revocable;
    bool             verbose;
    bool             quiet;
    int64_t          permits;
    int64_t          weight;
    int64_t          wait_ms;     /* may be HF_NOWAIT or HF_FOREVER */
    int64_t          min_hold_ms; /* --at-least */
    int64_t          max_hold_ms;
    int64_t          lease_ms;    /* 0: the lease is renewed */
    int64_t          watchdog_ms; /* 0: the library's default */
    int64_t          grace_ms;    /* --grace, or its default */
    enum loss_policy policy;
    uint8_t          codes[256]; /* replacement for each of holdfast's own exit codes (-E) */
};

/* Fills *options. Returns -1 to continue, or the exit code after --help or a usage error. */
int options_parse(struct run_options *options, int argc, char **argv);

/* Applies -E to one of holdfast's own exit codes. */
int options_code(const struct run_options *options, int own);

/* Returns how long a grant lasts without a renewal. The grace period is limited to a third of that. */
int64_t options_lease_ms(const struct run_options *options);

#endif
