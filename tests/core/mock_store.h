/* SPDX-License-Identifier: MIT */
/*
 * A mock store, registered through hf_store_register(). It has mutexes and reader/writer locks, and no queue. A test
 * can make it slow, fail requests, grant short leases, or misreport failed renewals.
 *
 * "mock:" completes requests in begin(). "mock-deferred:" differs in that it completes renewals only in close().
 */
#ifndef HF_TESTS_CORE_MOCK_STORE_H
#define HF_TESTS_CORE_MOCK_STORE_H

#include <stdatomic.h>

#include "lib/apitest.h"

typedef struct mock_settings {
    atomic_int   attempt_ms;     /* the delay of a slow attempt */
    atomic_int   slow_attempts;  /* how many attempts are slow; below 0: all */
    atomic_int   paused_attempt; /* the attempt with this number blocks until this is reset */
    atomic_int   fast_attempts;  /* how many attempts come before the slow ones */
    atomic_bool  pauses_release; /* releases block until this is reset */
    atomic_int   release_ms;     /* the delay of each release */
    atomic_int   short_lease_ms; /* overrides the requested lease; 0: no override */
    atomic_int   short_leases;   /* how many grants get that lease; below 0: all */
    atomic_int   votes;          /* of each grant */
    atomic_int   again_ms;       /* returned with each grant and renewal */
    atomic_llong left_ms;        /* from the last renewal request */
    atomic_bool  fails_release;
    atomic_bool  fails_attempt; /* each failure sets the clock back by clock_back_ms */
    atomic_int   clock_back_ms;
    atomic_bool  is_full;                      /* for the next attempt on the name "full" */
    atomic_llong late_us;                      /* the highest not_after_us of a failed attempt */
    atomic_bool  short_tombstone;              /* a release had a not_after_us below late_us */
    atomic_bool  fails_renewal;                /* the failed request still reports HF_RENEWAL_RENEWED */
    atomic_int   attempts, releases, renewals; /* begun */
    atomic_int   renewals_waiting;             /* mock-deferred: not completed yet */
    atomic_bool  breaks_renewed;               /* break the next renewal's claims before it completes */
    atomic_bool  wrong_note;                   /* a claim's note was neither MOCK_NOTE nor empty */
} mock_settings;

extern mock_settings mock;

/* Registers both schemes on the first call. Resets all settings and claims. */
void mock_reset(void);

/* Returns the operations of mock:, to register under another scheme. */
const struct hf_store_ops *mock_store_ops(void);

#define MOCK_NOTE "mock's note"

/* These return the number of holders of a name, and whether it is held in shared mode. */
int  mock_holders(const char *name);
bool mock_is_shared(const char *name);

#endif
