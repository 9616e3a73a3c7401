/* SPDX-License-Identifier: MIT */
/* Setting the renewer's timers, and waking it when one is earlier than its next step. */
#include "core/client/schedule.h"

#include "base/heap.h"
#include "base/threads/loop.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/grant_state.h"
#include "core/client/renewer_state.h"

void hf__schedule_step(hf__renewer *renewer, int64_t at_us)
{
    if (at_us >= renewer->next_us)
        return;
    renewer->next_us = at_us;
    hf__loop_wake_at(&renewer->loop, at_us);
}

bool hf__schedule_reserve_renewal(hf_client *client)
{
    size_t count = HASH_COUNT(client->grants) + 1;

    return hf__heap_reserve(&client->renewer.renewals, count) && hf__heap_reserve(&client->renewer.deadlines, count);
}

/* Each call in progress may have two claims that are not in the table: an acquire not yet, a release no longer. Each
 * claim may bring a follower (once.h) with it. */
bool hf__schedule_reserve_retry(hf_client *client)
{
    size_t count = HASH_COUNT(client->grants) + 2 * (size_t)client->active + client->renewer.pending_count + 1;

    return hf__heap_reserve(&client->renewer.pending_releases, 2 * count);
}

void hf__schedule_set(hf__held_grant *held, int64_t at_us)
{
    hf__renewer *renewer = &held->client->renewer;

    hf__heap_set(&renewer->renewals, &held->renewal_timer, at_us);
    hf__heap_set(&renewer->deadlines, &held->deadline_timer, held->deadline_us);
    hf__schedule_step(renewer, at_us < held->deadline_us ? at_us : held->deadline_us);
}

void hf__schedule_remove(hf__held_grant *held)
{
    hf__renewer *renewer = &held->client->renewer;

    hf__heap_remove(&renewer->renewals, &held->renewal_timer);
    hf__heap_remove(&renewer->deadlines, &held->deadline_timer);
}

int64_t hf__schedule_first_deadline(const hf__renewer *renewer)
{
    hf__timer *top = hf__heap_top(&renewer->deadlines);

    return top != NULL ? top->at_us : HF_NEVER_US;
}
