/* SPDX-License-Identifier: MIT */
/*
 * Runs several blocking ways to the same end, each on a thread. The runners start one after another: after the
 * stagger, or as soon as one fails with HF_EUNREACHABLE. The race ends when a runner succeeds, when all have failed,
 * or when one has failed otherwise and those before it have ended.
 */
#ifndef HF_STORES_COMMON_RACE_H
#define HF_STORES_COMMON_RACE_H

#include <stdbool.h>
#include <stdint.h>

#define HF__RACE_MAX 64

typedef struct hf__race {
    int     count;
    int64_t stagger_us;
    int     stop_fd; /* becomes readable to end the race; 0: none */

    /* Must return by a deadline of its own, and promptly once its stop_fd is readable. */
    int (*run)(void *arg, int index, int stop_fd);
    void *arg;
} hf__race;

/* Returns when all runners have returned. Several may have succeeded. Returns false, with none started, if there is
 * no thread or descriptor for a race. */
bool hf__race_run(const hf__race *race);

#endif
