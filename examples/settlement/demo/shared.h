/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_SHARED_H
#define SETTLEMENT_SHARED_H

/*
 * State that all processes of a run share. It simulates the queue of requests and replies, and holds the fault plan.
 * Neither locks nor payments depend on it.
 */
#include "settle.h"

#include <stdatomic.h>
#include <sys/types.h>

enum fault_kind { FAULT_KILL, FAULT_STOP, FAULT_SLOW };

struct fault {
    enum fault_kind kind;
    enum point      point;
    char            order[24];
    atomic_int      pid;  /* the affected worker; 0: not triggered yet */
    atomic_bool     over; /* the fault has ended */
};

#define FAULTS 5

struct shared_state {
    uint32_t              requests;
    char                  once_prefix[48]; /* new for each run, because marks outlive it */
    _Atomic int           closing;         /* all workers are done, so the sweepers finish and exit */
    atomic_uint           next;            /* index of the next unassigned request */
    atomic_uint           answered;
    atomic_uint           swept; /* orders that a sweep finished */
    atomic_uint           lost;  /* locks lost during a settlement */
    struct fault          faults[FAULTS];
    _Atomic unsigned char replies[]; /* enum reply, one per request */
};

struct shared_state *shared_create(const char *path, uint32_t requests);
struct shared_state *shared_open(const char *path);
void                 shared_close(struct shared_state *shared);

/* Assigns the next request to the caller. Returns its index, or -1 if none is left. */
int64_t shared_take(struct shared_state *shared);
void    shared_reply(struct shared_state *shared, int64_t index, enum reply reply);
int64_t shared_count(const struct shared_state *shared, enum reply reply);

#endif
