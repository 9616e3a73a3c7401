/* SPDX-License-Identifier: MIT */
/* The statistics as values. */
#include <string.h>

#include "base/threads/process_stats.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/machines/wait_status.h"

int hf_stats(hf_client *client, hf_snapshot *snapshot)
{
    hf_snapshot now;
    uint32_t    size;
    int         status;

    if (client == NULL || snapshot == NULL || snapshot->size < sizeof snapshot->size)
        return HF_EINVALID;
    status = hf__client_check_fork(client, NULL);
    if (status != HF_OK)
        return status;
    size = snapshot->size;
    hf__client_lock(client);
    now = client->stats;
    now.news = client->waiters.notifications;
    hf__count_delayed_acquires(client, &now);
    now.undelivered = client->renewer.pending_count - client->renewer.optional_count;
    now.lingers_ms = (uint64_t)hf__ms_until(client->lingers_until_us, hf__now_us());
    hf__client_unlock(client);
    now.size = size;
    memcpy(snapshot, &now, size < sizeof now ? size : sizeof now);
    return HF_OK;
}

int hf_prefix_stats(hf_client *client, hf_prefix_waits rows[], size_t capacity)
{
    hf__prefixes now;

    if (rows == NULL)
        return HF_EINVALID;
    if (client != NULL && hf__client_check_fork(client, NULL) != HF_OK)
        return HF_EFORKED;
    if (client == NULL) {
        now = hf__process_stats_lock()->prefixes;
        hf__process_stats_unlock();
    } else {
        hf__client_lock(client);
        now = client->prefixes;
        hf__client_unlock(client);
    }
    return hf__prefixes_read(&now, rows, capacity);
}

int hf_process_stats(hf_process_snapshot *snapshot)
{
    if (snapshot == NULL || snapshot->size < sizeof snapshot->size)
        return HF_EINVALID;
    hf_process_snapshot now = hf__process_stats_lock()->counters;
    hf__process_stats_unlock();
    now.size = snapshot->size;
    memcpy(snapshot, &now, now.size < sizeof now ? now.size : sizeof now);
    return HF_OK;
}
