/* SPDX-License-Identifier: MIT */
/*
 * The memory that the processes of one run share: the requests, the ledger, and what the callers were told. A process
 * may be killed or stopped anywhere, so each change is one atomic operation.
 */
#ifndef HF_TESTS_ONCE_RUN_H
#define HF_TESTS_ONCE_RUN_H

#include <stdatomic.h>

#include <holdfast.h>

#define WORKERS 8
#define CONCURRENT 3            /* requests for one key that arrive together */
#define COPIES (CONCURRENT + 1) /* the last one arrives after all other keys */
#define LEASE_MS 1000

/* A signal from outside seldom hits the worst moments, so workers also signal themselves there. */
enum point { BEFORE_LEDGER, BEFORE_MARK, POINTS };

struct request {
    atomic_int  worker; /* its index plus 1; 0: not delivered yet */
    atomic_bool answered;
};

/* The result of a piece of work is the fence of its grant, so no two are alike. */
struct key {
    struct request requests[COPIES];
    atomic_int     signals[POINTS]; /* for the first worker that gets there; 0: none */
    atomic_llong   ledger;          /* the last accepted result. The ledger refuses a lower fence */
    atomic_int     writes;          /* that the ledger accepted */
    atomic_int     successes;       /* workers that were told that they had made the key done */
    atomic_llong   first_answer;
    atomic_llong   unmarked; /* a result whose worker was told that nothing was marked */
    atomic_llong   own_mark; /* the control's mark */
};

struct run {
    const char *url;
    char        prefix[64]; /* of the names; new for each run */
    bool        control;    /* use a mutex, and write the mark in a step of its own */
    int         key_count;
    atomic_int  answered, other_answers, kills, stops, late_writes, late_marks;

    _Atomic(struct key *) stopped_on[WORKERS]; /* a worker has stopped itself while it holds this key */
    struct key            keys[];
};

/* Starts the workers and injects faults until all requests are answered. False: a worker failed, or all hang. */
bool supervise(struct run *run);

/* Answers requests, beginning with the one that its killed predecessor left. Exits on an unexpected status. */
void work(struct run *run, int worker);

hf_client *open_client(const struct run *run);

/* The result in the key's mark, or 0 if the key is not done. */
int64_t read_mark(const struct run *run, hf_client *client, const struct key *key);

#endif
