/* SPDX-License-Identifier: MIT */
/* The state of the renewer (drivers/renewer.h), which is a part of the client. */
#ifndef HF_CORE_RENEWER_STATE_H
#define HF_CORE_RENEWER_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/heap.h"
#include "base/threads/loop.h"

struct hf_client;
struct hf__held_grant;
struct hf__release_retry;

#define HF__RENEWAL_BATCHES 2

/* One request. The client's mutex guards `replied`. Only the renewer's thread uses the other fields. */
typedef struct hf__renewal_batch {
    hf_request              request;
    struct hf_client       *client;
    hf_claim               *claims; /* copies, because a release may run concurrently */
    struct hf__held_grant **grants; /* one reference each */
    int64_t                 sent_us;
    int64_t                 overdue_us; /* a copy of the request's deadline, which belongs to the store meanwhile */
    bool                    in_flight, replied;
} hf__renewal_batch;

typedef struct hf__renewer {
    hf__loop loop;

    /* Under the client's mutex. */
    hf__heap                  renewals;          /* grants, by time of their next renewal or check */
    hf__heap                  deadlines;         /* the same grants, by local deadline */
    int64_t                   next_us;           /* the time of the next step */
    hf__heap                  pending_releases;  /* grants, by time of their next retry; excludes those in flight */
    struct hf__release_retry *completed_retries; /* their replies are still to be handled */
    struct hf__release_retry *spare_retry;       /* used when out of memory; NULL: in flight */
    unsigned                  pending_count;
    unsigned                  optional_count; /* those of them whose claims are optional */
    unsigned                  retries_in_flight;
    int64_t                   behind_until_us; /* until then the client takes no new claims (contract 28) */
    bool                      was_late;        /* the last batch left a grant that has used half of its lease */

    /* One batch is in flight at a time. But one that runs past its deadline (contract 26) must not hold up other
     * grants, so a second is then sent beside it, without that privilege. */
    hf__renewal_batch batches[HF__RENEWAL_BATCHES];
} hf__renewer;

#endif
