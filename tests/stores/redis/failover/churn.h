/* SPDX-License-Identifier: MIT */
/* Background load: a thread with its own client acquires and releases one name in a loop, and counts the results. */
#ifndef HF_TESTS_STORES_REDIS_FAILOVER_CHURN_H
#define HF_TESTS_STORES_REDIS_FAILOVER_CHURN_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

typedef struct churn {
    const char            *url;
    char                   name[64];
    int64_t                lease_ms;
    int64_t                timeout_ms; /* server timeout; 0: the default */
    const _Atomic int64_t *mark_us;    /* time of an event, 0 until it happens; may be NULL */
    int64_t                grace_us;   /* a failure counts as late if it comes this long after the mark */

    pthread_t       thread;
    atomic_bool     stopping;
    int64_t         grants, failed, late;
    _Atomic int64_t first_us;     /* the first grant after the mark */
    char            message[200]; /* of the last failure */
} churn;

void churn_start(churn *c);
void churn_stop(churn *c);

#endif
