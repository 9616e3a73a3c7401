/* SPDX-License-Identifier: MIT */
/* A chore is a short task that a thread repeats while it is blocked in an acquire, without leaving the lock's queue. */
#ifndef HF_BASE_CHORE_H
#define HF_BASE_CHORE_H

#include <stdint.h>

typedef struct hf__chore {
    void (*run)(void *arg); /* must not call the library */
    void   *arg;
    int64_t pause_ms; /* before each run */
} hf__chore;

/* The calling thread has the chore from the first call to the second. */
void hf__chore_begin(hf__chore chore);
void hf__chore_end(void);

/* Returns HF_NEVER_US if the calling thread has no chore. */
int64_t hf__chore_due_us(void);

/* Runs the calling thread's chore, which must be due. The thread must hold no mutex. */
void hf__chore_run(void);

#endif
