/* SPDX-License-Identifier: MIT */
/* See wait_status.h. */
#include "core/machines/wait_status.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/name.h"
#include "base/request.h"
#include "base/time/clock.h"
#include "core/client/acquire_state.h"
#include "core/client/client.h"
#include "core/client/local_queue.h"
#include "core/client/lock.h"
#include "core/values/holder.h"

#define SILENT_MS 100 /* a first attempt without a reply says something about the store after this time */

int hf__fail_busy(const hf_lock *lock, const hf_holder *holder, int64_t place, hf_error *err)
{
    char name[HF_SHOWN_NAME], holder_text[HF_SHOWN_HOLDER], queue[48] = "";

    hf__name_show(lock->name, lock->name_len, name, sizeof name);
    hf__holder_show(holder, "since", holder_text);
    if (place > 0)
        snprintf(queue, sizeof queue, "; place %" PRId64 " in the queue", place);
    hf__fail(err, HF_BUSY, "\"%s\" is held by %s%s", name, holder_text, queue);
    err->holder = *holder;
    return HF_BUSY;
}

void hf__note_period_end(hf_error *err)
{
    size_t len = strlen(err->text);

    snprintf(err->text + len, sizeof err->text - len,
             "; this call's period has ended; to wait longer, give the call a finite wait or timeout");
}

static bool awaits_replicas(const hf__acquire *a)
{
    return (a->failures > 0 && a->unconfirmed) ||
           (a->phase == HF__PHASE_ATTEMPT && hf__request_is_unconfirmed(&a->request));
}

bool hf__store_awaits_replicas(const hf_client *client)
{
    for (const hf__window_entry *entry = client->window.admitted[HF__WINDOW_ATTEMPT]; entry != NULL;
         entry = entry->next)
        if (awaits_replicas((const hf__acquire *)((const char *)entry - offsetof(hf__acquire, entry))))
            return true;
    return false;
}

int hf__fail_unconfirmed(const hf_client *client, hf_error *err)
{
    return hf__fail(err, HF_ENOQUORUM,
                    "the store %.200s answers, but is waiting for its replicas to confirm grants; check the replicas",
                    client->url);
}

void hf__count_delayed_acquires(const hf_client *client, hf_snapshot *stats)
{
    for (const hf__acquire *a = client->acquires; a != NULL; a = a->client_next) {
        if (awaits_replicas(a))
            stats->unconfirmed++;
        else if (a->failures > 0)
            stats->unanswered++;
    }
}

/* A refusal counts until the request after it has had half of its time. */
static bool store_is_silent(const hf__acquire *a, int64_t now_us)
{
    int64_t patience_ms = a->status == HF_OK ? SILENT_MS : a->lock->client->server_timeout_ms / 2;

    if (a->phase == HF__PHASE_WINDOW)
        return a->status == HF_OK && now_us >= hf__after_ms(a->begun_us, patience_ms);
    return (a->phase == HF__PHASE_ATTEMPT || a->phase == HF__PHASE_EXTENSION) &&
           now_us >= hf__after_ms(a->sent_us, patience_ms);
}

/* Under the mutex. `a` is the acquire that talks to the store. */
static int describe_wait(const hf__acquire *a, hf_error *err)
{
    const hf_client *client = a->lock->client;

    if (a->phase == HF__PHASE_LOCAL_QUEUE || a->phase == HF__PHASE_HANDLE_QUEUE)
        return hf__fail_busy(a->lock, &client->info, 0, err);
    if (a->status < 0) {
        *err = a->err;
        return a->status;
    }
    if (!store_is_silent(a, hf__now_us()))
        return a->status == HF_BUSY ? hf__fail_busy(a->lock, &a->holder, a->place, err) : HF_OK;
    if (awaits_replicas(a) || hf__store_awaits_replicas(client))
        return hf__fail_unconfirmed(client, err);
    return hf__fail(err, HF_EUNREACHABLE, "the store %s has not answered yet", client->url);
}

int hf__acquire_wait_status(hf_lock *lock, hf_error *err)
{
    hf_error found;
    int      status = HF_OK;

    hf__client_lock(lock->client);
    if (lock->acquires != NULL)
        status = describe_wait(hf__local_queue_head(lock->acquires), &found);
    hf__client_unlock(lock->client);
    if (status != HF_OK && err != NULL)
        *err = found;
    return status;
}
