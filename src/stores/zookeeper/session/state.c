/* SPDX-License-Identifier: MIT */
/* See state.h. */
#include "stores/zookeeper/session/state.h"

#include <stdlib.h>

#include "stores/zookeeper/net/hosts.h"

void hf__zk_lock(hf__zk *zk)
{
    pthread_mutex_lock(&zk->mutex);
}

static void deliver(const hf_store_env *env, const hf__zk_completion *completion)
{
    if (completion->request != NULL)
        completion->request->done(completion->request);
    else if (completion->notify_all)
        env->post(env->core, NULL, 0);
    else
        env->post_claim(env->core, &completion->claim);
}

void hf__zk_unlock(hf__zk *zk)
{
    const hf_store_env *env = zk->base.env;
    hf__zk_completion  *completion = zk->deferred_completions;

    zk->deferred_completions = NULL;
    zk->deferred_tail = &zk->deferred_completions;
    pthread_mutex_unlock(&zk->mutex);
    while (completion != NULL) {
        hf__zk_completion *next = completion->next;
        deliver(env, completion);
        free(completion);
        completion = next;
    }
}

void hf__zk_callback_enter(hf__zk *zk)
{
    if (zk->handle == NULL)
        hf__zk_lock(zk);
}

void hf__zk_callback_leave(hf__zk *zk)
{
    if (zk->handle == NULL)
        hf__zk_unlock(zk);
}

void hf__zk_defer(hf__zk *zk, hf__zk_completion *completion)
{
    completion->next = NULL;
    *zk->deferred_tail = completion;
    zk->deferred_tail = &completion->next;
}

/* When out of memory the notification is dropped. The core still retries after again_ms. */
void hf__zk_notify(hf__zk *zk, const hf_id *claim)
{
    hf__zk_completion *completion = calloc(1, sizeof *completion);

    if (completion == NULL)
        return;
    completion->notify_all = claim == NULL;
    if (claim != NULL)
        completion->claim = *claim;
    hf__zk_defer(zk, completion);
}

bool hf__zk_handle_is_retired(const hf__zk *zk)
{
    return zk->expired || zk->stale;
}

const char *hf__zk_timeout_reason(const hf__zk *zk)
{
    if (zk->verified || zk->probe == HF__ZK_PORT_CLOSED)
        return "did not answer in time";
    if (zk->probe == HF__ZK_PORT_REJECTS)
        return "closes each new connection: this client's address has reached the server's maxClientCnxns";
    if (zk->probe == HF__ZK_PORT_GREETS)
        return "was not found: the port sends a greeting, so it belongs to another service";
    return "accepts connections but opens no session: the ensemble has no majority, the port requires TLS (not "
           "supported), or it belongs to another service";
}
