/* SPDX-License-Identifier: MIT */
/*
 * Bells let a signal handler wake threads that it knows nothing about. A listener takes a bell and polls its
 * descriptor, and one call rings all bells of the process.
 *
 * A handler can take no lock, so nothing could tell that it has left a bell. Bells are therefore reused but never
 * freed, and their descriptors stay open.
 */
#ifndef HF_BASE_BELL_H
#define HF_BASE_BELL_H

#include <stdbool.h>

typedef struct hf__bell hf__bell;

/* Returns NULL and sets errno on failure. The bell hears every ring that begins afterwards. */
hf__bell *hf__bell_take(void);
void      hf__bell_give_back(hf__bell *bell); /* NULL is allowed */

/* Async-signal-safe, and keeps errno. */
void hf__bells_ring(void);

/* Returns a descriptor that becomes readable at the next ring. Call hf__bell_take_ring() before sleeping on it. */
int hf__bell_arm(hf__bell *bell);

/* Whether the bell has rung since the last call. It makes no system call. */
bool hf__bell_take_ring(hf__bell *bell);

#endif
