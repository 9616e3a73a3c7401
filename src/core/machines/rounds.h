/* SPDX-License-Identifier: MIT */
/*
 * Acquiring the members of an hf_all, as a state machine that never blocks. A round waits for one member, and then
 * asks for the others. If it does not get one, it releases the rest.
 *
 * The first two rounds only try those others. A later one may queue for them (patience.h), but for at most one server
 * timeout in all, which one slow reply could cost it too. So callers cannot deadlock, and a stuck member keeps no other
 * one held.
 *
 * Before the first round, a store with HF_CAP_SETS is asked for all members at once, and grants them if all are free.
 *
 * Members that are only tried are asked for in batches, so that a large set needs few round trips.
 */
#ifndef HF_CORE_ROUNDS_H
#define HF_CORE_ROUNDS_H

#include "core/client/acquire_state.h"
#include "core/machines/patience.h"

enum hf__rounds_step {
    HF__ROUNDS_ACQUIRE, /* acquire each member of `batch` within wait_ms and `bounds` */
    HF__ROUNDS_RELEASE, /* release each member of `batch` */
    HF__ROUNDS_PAUSE,   /* sleep until wake_us */
    HF__ROUNDS_DONE,    /* `status` and `err` are final */
};

typedef struct hf__rounds {
    /* The driver sets these, and zeroes the rest. */
    hf_lock *const *members; /* sorted by name */
    hf_lock       **held;    /* room for all of them */
    size_t          count;
    int64_t         begun_us, until_us;
    hf__bounds      bounds;

    /* What the driver is to do next. */
    enum hf__rounds_step step;
    hf_lock *const      *batch;
    size_t               batch_size;
    int64_t              wait_ms, wake_us;
    int                  status;
    hf_error             err;

    unsigned round; /* from 1; 0 while all members are asked for at once */
    size_t   first; /* the index of the member with which the round has begun */
    size_t   taken; /* the number of members in `held` */
    size_t   batch_max;
    size_t   refused;    /* the index of the member that was refused last */
    int64_t  asked_us;   /* when the round's wait for its first member began */
    int64_t  granted_us; /* when that wait ended */
    int64_t  pause_end_us;
    bool     has_waited;

    hf__patience patience;
    int64_t      patience_ms;     /* of this round, for each further member */
    int64_t      patience_end_us; /* for all of them together */
} hf__rounds;

void hf__rounds_begin(hf__rounds *rounds);

/* Takes the outcome for one member of the batch, in any order. `err` is read only if the status is not HF_OK. */
void hf__rounds_note(hf__rounds *rounds, hf_lock *member, int status, const hf_error *err);

/* Chooses the next step, after the pause or all outcomes. */
void hf__rounds_advance(hf__rounds *rounds);

/* Ends rounds that hold no member. */
void hf__rounds_fail(hf__rounds *rounds, int status, const char *text);

#endif
