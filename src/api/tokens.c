/* SPDX-License-Identifier: MIT */
/* Lock here, unlock there: hf_detach() and hf_attach(). */
#include <inttypes.h>

#include "api/handle.h"
#include "base/error.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/drivers/detach.h"
#include "core/values/token.h"

/* If it returns HF_OK, the mutex is locked until leave(). */
static int enter(hf_client *client, hf_error *err)
{
    int status;

    if (!hf__client_can(client, HF_CAP_DETACH))
        return hf__client_unsupported(client, "tokens", err);
    hf__client_lock(client);
    status = hf__client_enter(client, err);
    if (status != HF_OK)
        hf__client_unlock(client);
    return status;
}

static void leave(hf_client *client)
{
    hf__client_leave(client);
    hf__client_unlock(client);
}

int hf_detach(hf_lock *lock, int64_t lease_ms, char token[HF_TOKEN_SIZE], hf_error *err)
{
    int status;

    if (token == NULL)
        return hf__fail(err, HF_EINVALID, "the `token` argument is NULL");
    token[0] = '\0';
    if ((status = hf__lock_check(lock, err)) != HF_OK ||
        (status = hf__duration_check(lease_ms, HF_LEASE_MIN_MS, "a lease", err)) != HF_OK)
        return status;
    if (lock->all != NULL)
        return hf__fail(err, HF_EUNSUPPORTED, "a token holds one lock: detach each member of the hf_all");
    if (lock->extension != NULL)
        return hf__fail(err, HF_EUNSUPPORTED,
                        "a token holds one lock, but a once with a period holds two; complete it in this process");
    if ((status = enter(lock->client, err)) != HF_OK)
        return status;
    status = hf__detach(lock, lease_ms, token, err);
    leave(lock->client);
    return status;
}

/* Creates a handle like the one that made the claim. The caller frees it even after a failure. */
static int lock_for_claim(hf_lock **lock, hf_client *client, const hf_claim *claim, hf_error *err)
{
    const hf_options options = {
        .size = sizeof options,
        .fair = claim->fair,
        .owner = HF_OWNER_HANDLE,
        .lease_ms = claim->lease_ms,
        .weight = claim->kind == HF_KIND_SEMAPHORE ? claim->weight : 0,
        .note = claim->note,
        .derived = 1, /* an earlier release may have granted any name */
    };
    int status = hf__lock_new(lock, client, claim->name, claim->kind, claim->mode, claim->limit, &options, err);

    return status == HF_OK && claim->once != NULL ? hf__lock_set_once(*lock, claim->once, err) : status;
}

/* A restore may have brought back a grant that was released after the backup. */
static int check_epoch(const hf_client *client, const hf__token *token, hf_error *err)
{
    if (token->issue.epoch >= client->epoch)
        return HF_OK;
    return hf__fail(err, HF_LOST,
                    "the token is from epoch %" PRId64 ", and the store is in epoch %" PRId64
                    "; if its lock is still listed, remove it (holdfast break, hf_break)",
                    token->issue.epoch, client->epoch);
}

static int attach(hf_lock **lock, hf_client *client, const char *text, hf_grant *grant, hf_error *err)
{
    hf__token token;
    int       status;

    if (text == NULL)
        return hf__fail(err, HF_EINVALID, "the `token` argument is NULL");
    if ((status = hf__token_parse(&token, text, err)) != HF_OK ||
        (status = lock_for_claim(lock, client, &token.claim, err)) != HF_OK ||
        (status = check_epoch(client, &token, err)) != HF_OK || (status = enter(client, err)) != HF_OK)
        return status;
    status = hf__attach(*lock, &token, grant, err);
    leave(client);
    return status;
}

int hf_attach(hf_lock **lock, hf_client *client, const char *token, hf_grant *grant, hf_error *err)
{
    int status;

    if (lock == NULL)
        return hf__fail(err, HF_EINVALID, "the `lock` argument is NULL");
    *lock = NULL;
    status = attach(lock, client, token, grant, err);
    if (status != HF_OK) {
        hf_free(*lock);
        *lock = NULL;
    }
    return status;
}
