/* SPDX-License-Identifier: MIT */
/* A client's local queues, keyed by name, kind, mode, weight and request. */
#include "core/client/local_queue.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/grant_state.h"
#include "core/client/lock.h"

#define LOCAL_GRANTS_MAX 16 /* local hand-overs in a row before the head yields to other clients */
#define ATTEMPT_DIVISOR 3   /* after this fraction of its lease, a grant should be renewed or lost */

typedef struct key_prefix {
    int64_t weight;
    int16_t kind, mode;
    int32_t digest_len; /* 0: not a claim of hf_once() */
} key_prefix;

typedef struct hf__local_queue {
    UT_hash_handle               hh;
    hf__acquire                 *members;      /* in order of arrival; the first is the head */
    const struct hf__held_grant *holder;       /* a former member's exclusive grant, or NULL */
    int64_t                      attempt_us;   /* from then on the head sends attempts despite the holder */
    unsigned                     live_grants;  /* grants of former members; they keep the queue allocated */
    unsigned                     local_grants; /* grants in a row that other clients had no chance to get */
    int                          status;       /* the last refusal or failure; HF_OK: none */
    int64_t                      status_us;
    hf_error                     err; /* of a failure */
    hf_holder                    blocker;
    char                         key[]; /* a key_prefix, the name, the digest */
} hf__local_queue;

#define KEY_MAX (sizeof(key_prefix) + HF_NAME_MAX + HF_DIGEST_SIZE)

static size_t make_key(char *key, const hf_claim *claim)
{
    key_prefix prefix = {claim->weight, (int16_t)claim->kind, (int16_t)claim->mode,
                         claim->once != NULL ? HF_DIGEST_SIZE : 0};

    memcpy(key, &prefix, sizeof prefix);
    memcpy(key + sizeof prefix, claim->name, claim->name_len);
    if (claim->once != NULL)
        memcpy(key + sizeof prefix + claim->name_len, claim->once->digest, HF_DIGEST_SIZE);
    return sizeof prefix + claim->name_len + (size_t)prefix.digest_len;
}

static hf__local_queue *find(const hf_client *client, const hf_claim *claim)
{
    char             key[KEY_MAX];
    size_t           key_len;
    hf__local_queue *queue;

    if (client->local_queues == NULL)
        return NULL;
    key_len = make_key(key, claim);
    HASH_FIND(hh, client->local_queues, key, key_len, queue);
    return queue;
}

static hf__local_queue *find_or_add(hf_client *client, const hf_claim *claim)
{
    hf__local_queue *queue = find(client, claim);
    size_t           key_len;

    if (queue != NULL)
        return queue;
    queue = malloc(sizeof *queue + sizeof(key_prefix) + claim->name_len + HF_DIGEST_SIZE);
    if (queue == NULL)
        return NULL;
    memset(queue, 0, offsetof(hf__local_queue, err));
    key_len = make_key(queue->key, claim);
    HASH_ADD_KEYPTR(hh, client->local_queues, queue->key, key_len, queue);
    if (queue->hh.tbl != NULL)
        return queue;
    free(queue);
    return NULL;
}

static void drop_if_idle(hf_client *client, hf__local_queue *queue)
{
    HF_ASSERT(queue->holder == NULL || queue->live_grants > 0, "a queue's holder keeps it allocated");
    if (queue->members != NULL || queue->live_grants > 0)
        return;
    HASH_DEL(client->local_queues, queue);
    free(queue);
}

/* With HF_CAP_IN_CALL, a hand-over would block the releasing thread for the whole attempt. An extension's waiter
 * must send its attempts itself, as a job does to see its period's mark before that expires. */
bool hf__local_queue_applies(const hf__acquire *acquire)
{
    return !acquire->held->claim.fair && acquire->lock->extension == NULL &&
           !hf__client_can(acquire->lock->client, HF_CAP_FIFO | HF_CAP_IN_CALL);
}

bool hf__local_queue_join(hf__acquire *acquire)
{
    HF_ASSERT(acquire->queue == NULL, "an acquire is in one local queue at most");
    acquire->queue = find_or_add(acquire->lock->client, &acquire->held->claim);
    if (acquire->queue == NULL)
        return false;
    DL_APPEND2(acquire->queue->members, acquire, queue_prev, queue_next);
    return true;
}

static bool is_head(const hf__acquire *acquire)
{
    return acquire->queue != NULL && acquire->queue->members == acquire;
}

void hf__local_queue_rejoin(hf__acquire *acquire)
{
    if (acquire->queue != NULL || acquire->held->claim.mode != HF_MODE_SHARED || !hf__local_queue_applies(acquire))
        return;
    acquire->waiter.muted = hf__local_queue_join(acquire) && !is_head(acquire);
}

static void wake_member(hf__acquire *member)
{
    if (member->waiter.muted)
        hf__waiters_unmute(&member->waiter);
    else
        member->wake(member);
}

static void remove_member(hf__local_queue *queue, hf__acquire *acquire)
{
    DL_DELETE2(queue->members, acquire, queue_prev, queue_next);
    acquire->queue = NULL;
}

static void dissolve(hf__local_queue *queue)
{
    hf__acquire *member;

    while ((member = queue->members) != NULL) {
        remove_member(queue, member);
        wake_member(member);
    }
}

void hf__local_queue_dissolve(hf__acquire *acquire)
{
    hf__local_queue *queue = acquire->queue;

    if (queue == NULL)
        return;
    dissolve(queue);
    drop_if_idle(acquire->lock->client, queue);
}

/* A grant that followed a refusal without a hand-over resets the count, because other clients could compete. */
static void record_grant(hf__local_queue *queue, const hf__acquire *acquire, struct hf__held_grant *held)
{
    bool is_local = acquire->hand_over != HF__HAND_OVER_NONE || acquire->standing == HF__STANDING_UNREFUSED;

    queue->local_grants = is_local ? queue->local_grants + 1 : 0;
    if (held->claim.mode == HF_MODE_SHARED) {
        dissolve(queue); /* readers do not exclude each other */
        return;
    }
    held->in_local_queue = true;
    queue->live_grants++;
    if (queue->status != HF_BUSY)
        queue->status = HF_OK; /* an earlier failure is over */
    if (held->claim.mode != HF_MODE_EXCLUSIVE)
        return;
    queue->holder = held;
    queue->attempt_us = hf__after_ms(held->granted_us, held->claim.lease_ms / ATTEMPT_DIVISOR);
    queue->status = HF_BUSY;
    queue->blocker = acquire->lock->client->info;
}

void hf__local_queue_leave(hf__acquire *acquire, struct hf__held_grant *held)
{
    hf__local_queue *queue = acquire->queue;
    bool             was_head;

    if (queue == NULL)
        return;
    was_head = queue->members == acquire;
    remove_member(queue, acquire);
    if (held != NULL)
        record_grant(queue, acquire, held);
    if (was_head && queue->members != NULL && queue->holder == NULL)
        wake_member(queue->members);
    drop_if_idle(acquire->lock->client, queue);
}

const hf__acquire *hf__local_queue_head(const hf__acquire *acquire)
{
    return acquire->queue != NULL ? acquire->queue->members : acquire;
}

bool hf__local_queue_must_wait(const hf__acquire *acquire, int64_t now_us)
{
    const hf__local_queue *queue = acquire->queue;

    if (queue == NULL)
        return false;
    return queue->members != acquire || (queue->holder != NULL && now_us < queue->attempt_us);
}

int64_t hf__local_queue_attempt_us(const hf__acquire *acquire)
{
    return is_head(acquire) ? acquire->queue->attempt_us : HF_NEVER_US;
}

void hf__local_queue_save_status(const hf__acquire *acquire, int64_t now_us)
{
    hf__local_queue *queue = acquire->queue;

    if (queue == NULL)
        return;
    queue->status = acquire->status;
    queue->status_us = now_us;
    if (queue->status == HF_BUSY)
        queue->blocker = acquire->holder;
    else
        queue->err = acquire->err;
}

static bool is_attempting(const hf__acquire *head)
{
    return head->phase == HF__PHASE_WINDOW || head->phase == HF__PHASE_ATTEMPT;
}

/* A status from before this wait is still valid while the head sleeps, because a change would wake the head. */
bool hf__local_queue_load_status(hf__acquire *acquire)
{
    const hf__local_queue *queue = acquire->queue;

    if (queue == NULL || queue->status == HF_OK ||
        (queue->status_us < acquire->begun_us && is_attempting(queue->members)))
        return false;
    acquire->status = queue->status;
    if (queue->status == HF_BUSY)
        acquire->holder = queue->blocker;
    else
        acquire->err = queue->err;
    return true;
}

/* Removes an ended grant from its queue's counts. Returns the queue, or NULL. */
static hf__local_queue *detach_grant(struct hf__held_grant *held)
{
    hf__local_queue *queue = find(held->client, &held->claim);

    if (queue == NULL)
        return NULL;
    if (held->in_local_queue)
        queue->live_grants--;
    held->in_local_queue = false;
    if (queue->holder == held) {
        queue->holder = NULL;
        queue->status_us = hf__now_us();
    }
    return queue;
}

/* A reader has no successor, because the members of its queue are readers and do not wait for it. */
hf__acquire *hf__local_queue_successor(struct hf__held_grant *held)
{
    hf__local_queue *queue = held->claim.mode == HF_MODE_SHARED ? NULL : detach_grant(held);
    hf__acquire     *head;

    if (queue == NULL)
        return NULL;
    head = queue->members;
    if (head == NULL)
        drop_if_idle(held->client, queue);
    return head;
}

bool hf__local_queue_must_yield(const hf__acquire *head)
{
    return head->queue->local_grants >= LOCAL_GRANTS_MAX;
}

void hf__local_queue_handed_over(const hf__acquire *head)
{
    if (hf__local_queue_must_yield(head))
        head->queue->local_grants = 0;
}

void hf__local_queue_grant_ended(struct hf__held_grant *held)
{
    hf__local_queue *queue = held->in_local_queue ? detach_grant(held) : NULL;

    if (queue == NULL)
        return;
    if (queue->members != NULL && queue->holder == NULL)
        queue->members->wake(queue->members);
    drop_if_idle(held->client, queue);
}
