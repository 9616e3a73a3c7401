/* SPDX-License-Identifier: MIT */
/*
 * The keeper, or watchdog: renews what is held, in batches; marks lost what has passed its deadline; and goes on
 * delivering releases that found no answer (debts).
 *
 * It is a step function (hf__renewer_step) on a thread of its own. It never waits for the store beyond the earliest
 * local deadline of all holds, so that each loss is told in time.
 */
#ifndef HF_CORE_RENEWER_H
#define HF_CORE_RENEWER_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/heap.h"
#include "base/loop.h"

struct hf_client;
struct hf__held_grant;
struct hf__release_retry;

typedef struct hf__renewer {
    hf__loop loop;

    /* Under the client's mutex. */
    hf__heap renewals;         /* of holds: when to renew or to look */
    hf__heap deadlines;        /* of the same holds: their deadlines */
    int64_t  next_us;          /* when the loop means to step again */
    hf__heap pending_releases; /* of holds: when their release is to be delivered; those in flight are in none */
    struct hf__release_retry *completed_retries; /* answered, to be settled */
    struct hf__release_retry *spare_retry;       /* for when there is no memory; NULL: on its way */
    unsigned                  pending_count;

    /* The renewal in flight; only the stepping thread looks, but for `answered`, which is under the mutex. */
    hf_request              request;
    hf_claim               *claims; /* copies: a release may run beside the renewal */
    struct hf__held_grant **batch;  /* referenced */
    int64_t                 sent_us;
    bool                    in_flight, replied;
} hf__renewer;

/* False: no memory. */
bool    hf__renewer_init(hf__renewer *renewer, struct hf_client *client);
void    hf__renewer_finish(hf__renewer *renewer);
int64_t hf__renewer_step(void *client);

/* Under the client's mutex: step at this time at the latest. */
void hf__renewer_want(hf__renewer *renewer, int64_t at_us);

/* Under the client's mutex: the earliest local deadline of all holds, beyond which no verb may keep the keeper. */
int64_t hf__renewer_bound(const struct hf_client *client);

/* Under the client's mutex: room for one more hold. False: no memory. */
bool hf__renewer_reserve(struct hf_client *client);

/* Under the client's mutex: renew it, or look after it, at this time; and mind its deadline. Or no longer. */
void hf__renewer_watch(struct hf__held_grant *held, int64_t at_us);
void hf__renewer_unwatch(struct hf__held_grant *held);

/* Under the client's mutex: deliver this release, or downgrade, later; takes the caller's reference. Never fails. */
void hf__pending_release_add(struct hf__held_grant *held, const hf_request *release, int64_t now_us);

#endif
