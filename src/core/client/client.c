/* SPDX-License-Identifier: MIT */
/* A client's reference count, calls in progress and pool of ids. */
#include "core/client/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#define RENEWALS_PER_LEASE 3
#define WAITED_DIVISOR 5 /* a call has waited if it took this fraction of the server timeout */
#define GRACE_DIVISOR 3  /* the grace takes at most this fraction of a lease */

bool *hf__client_locked(void)
{
    static _Thread_local bool locked;

    return &locked;
}

void hf__client_free(hf_client *client)
{
    hf__fork_guard_free(client->guard);
    pthread_cond_destroy(&client->idle);
    pthread_mutex_destroy(&client->mutex);
    free(client->url);
    free(client);
}

int64_t hf__client_renew_ms(const hf_client *client, int64_t lease_ms)
{
    return (lease_ms - MIN(client->grace_ms, lease_ms / GRACE_DIVISOR)) / RENEWALS_PER_LEASE;
}

bool hf__client_new_id(hf_client *client, hf_id *id)
{
    if (client->ids_left == 0) {
        if (!hf__random_fill(client->ids, sizeof client->ids))
            return false;
        client->ids_left = sizeof client->ids / sizeof client->ids[0];
    }
    *id = client->ids[--client->ids_left];
    return true;
}

void hf__client_ref(hf_client *client)
{
    client->refs++;
}

void hf__client_unref(hf_client *client)
{
    unsigned refs;

    hf__client_lock(client);
    refs = --client->refs;
    hf__client_unlock(client);
    if (refs == 0)
        hf__client_free(client);
}

/* A refused connection fails at once, and no timeout cures it. A store may give up before its deadline. */
void hf__client_name_timeout(const hf_client *client, int64_t begun_us, hf_error *err)
{
    const hf__time_unit *unit = hf__duration_unit(client->server_timeout_ms);
    size_t               used;
    char                 hint[100];

    if (err == NULL || (err->status != HF_EUNREACHABLE && err->status != HF_ENOQUORUM) ||
        hf__now_us() < hf__after_ms(begun_us, client->server_timeout_ms / WAITED_DIVISOR))
        return;
    snprintf(hint, sizeof hint, " (the server timeout is %" PRId64 "%s%s)", client->server_timeout_ms / unit->ms,
             unit->symbol, client->has_own_timeout ? "" : "; server-timeout= in the URL changes it");
    used = strlen(err->text);
    if (used + strlen(hint) < sizeof err->text)
        strcpy(err->text + used, hint);
}

int hf__client_check_fork(const hf_client *client, hf_error *err)
{
    if (!hf__forked(client->guard))
        return HF_OK;
    return hf__fail(err, HF_EFORKED, "this client belongs to the parent process; open one in the child");
}

int hf__client_unsupported(const hf_client *client, const char *what, hf_error *err)
{
    return hf__fail(err, HF_EUNSUPPORTED, "the store %s: has no %s%s%s", client->scheme, what,
                    client->lacks != NULL ? ": " : "", client->lacks != NULL ? client->lacks : "");
}

int hf__client_enter(hf_client *client, hf_error *err)
{
    if (client->closed)
        return hf__fail(err, HF_ECLOSED, "the client was closed");
    client->active++;
    return HF_OK;
}

void hf__client_leave(hf_client *client)
{
    HF_ASSERT(*hf__client_locked() && client->active > 0, "a call leaves the client once, under the mutex");
    if (--client->active == 0)
        pthread_cond_broadcast(&client->idle);
}

void hf__client_note_release(hf_client *client, const hf_request *release, int64_t now_us)
{
    int64_t until_us = hf__after_ms(now_us, release->release.keep_ms);

    if (release->release.keep_ms > 0 && release->verdict.found && hf__client_can(client, HF_CAP_LINGER) &&
        until_us > client->lingers_until_us)
        client->lingers_until_us = until_us;
}
