/* SPDX-License-Identifier: MIT */
/*
 * A release has three steps. The grant leaves the table, so that neither the renewer nor another thread finds it.
 * Its lost callback is cancelled or waited for. Then the request goes to the store. The local state is clean
 * whatever the store replies.
 *
 * A pair of grants takes the first two steps together, and then has one request after the other. release.h lists
 * these stages, and advance() moves through them.
 */
#include "core/machines/release.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/callbacks.h"
#include "core/client/client.h"
#include "core/client/local_queue.h"
#include "core/client/lock.h"
#include "core/client/once.h"
#include "core/grants/accessors.h"
#include "core/grants/forced_claim.h"
#include "core/grants/held_grant.h"
#include "core/grants/pending_release.h"
#include "core/grants/unconfirmed.h"
#include "core/machines/acquire.h"

#define CLOSE_DIVISOR 8 /* a closing client releases one by one if that fits into this fraction of the server timeout */

static bool is_downgrade(const hf__release *release)
{
    return release->kind == HF__RELEASE_DOWNGRADE;
}

/* Under the mutex. What release.h says of each stage. */
static void assert_stage(const hf__release *release)
{
    enum hf__release_stage stage = release->stage;
    bool                   is_own_name = stage == HF__STAGE_SOLE || stage == HF__STAGE_FIRST;

    HF_ASSERT((release->held != NULL) == (is_own_name || stage == HF__STAGE_PARTNER),
              "a release has a grant until the store's last reply about it");
    HF_ASSERT(release->held == NULL || release->held->derived != is_own_name, "the derived name is released last");
    HF_ASSERT((release->partner != NULL) == (stage == HF__STAGE_FIRST), "a partner waits only for the first release");
    HF_ASSERT(stage <= HF__STAGE_SOLE || (release->lock->extension != NULL && !is_downgrade(release)),
              "only an extension has a pair, which is never downgraded");
    HF_ASSERT(release->next == NULL || (is_own_name && !is_downgrade(release) && !release->was_lost),
              "a hand-over follows the release of a name that was held");
    HF_ASSERT(release->beside == NULL || stage == HF__STAGE_EPILOGUE,
              "only an epilogue sends several requests at once");
}

static void fill_request(hf__release *release, int64_t now_us)
{
    hf__held_grant *held = release->held;
    hf_client      *client = held->client;
    hf_request     *request = &release->request;
    int64_t         held_ms = (now_us - held->granted_us) / HF_US_PER_MS;

    HF_ASSERT(is_downgrade(release) || held->state == HF__GRANT_RELEASED,
              "a grant ends in the client before its release is sent");
    hf__held_grant_fill_release(held, request, hf__after_ms(now_us, client->server_timeout_ms));
    release->claim = held->claim;
    if (is_downgrade(release))
        request->claim = &release->claim;
    request->release.to_shared = is_downgrade(release);
    if (release->kind == HF__RELEASE_PLAIN && !release->was_lost && held_ms < held->min_hold_ms)
        request->release.keep_ms = held->min_hold_ms - held_ms;
}

/* Under the mutex. */
static void vacate_handle(hf__release *release)
{
    if (!release->vacates_handle)
        return;
    HF_ASSERT(release->lock->occupied, "a grant that a handle owns occupies that handle");
    release->vacates_handle = false;
    release->lock->occupied = false;
    hf__lock_wake_acquires(release->lock);
}

/* Under the mutex. */
static void end_partner(hf__release *release, int64_t now_us)
{
    release->stage = HF__STAGE_FIRST;
    release->partner = release->held->partner;
    release->lock->extension->on_end(release, now_us);
    hf__held_grant_end(release->partner, now_us);
}

/* Under the mutex, after the last level is gone. Ends the grant locally and prepares the request. */
static void end_grant(hf__release *release, hf__held_grant *held, int64_t now_us)
{
    hf_client *client = held->client;
    bool       completes = release->result != NULL && !release->was_lost; /* HF_LOST promises that nothing is marked */

    release->vacates_handle = held->thread == NULL && !client->closed; /* a closed client has no waiters */
    release->held = held;
    release->kind = completes ? HF__RELEASE_COMPLETION : HF__RELEASE_PLAIN;
    release->stage = HF__STAGE_SOLE;
    if (held->partner != NULL)
        end_partner(release, now_us);
    hf__held_grant_end(held, now_us);
    if (release->was_lost)
        vacate_handle(release); /* the callback that is awaited below may be in the handle queue */
    hf__callbacks_cancel(client, held, NULL);
    client->stats.released++;
    if (completes) { /* of a pair, the derived name gets the mark */
        (release->partner != NULL ? release->partner : held)->once->result = release->result;
        release->result = NULL;
    }
    fill_request(release, hf__now_us());
    if (client->closed || release->was_lost || release->request.release.keep_ms > 0)
        hf__local_queue_grant_ended(held);
    else
        release->next = hf__acquire_hand_over(held, hf__now_us());
}

static int lost_status(hf_error *err)
{
    return hf__fail(err, HF_LOST, "the grant had ended before its release");
}

/* Under the mutex. The grant is shared before the store knows, because another thread may release it meanwhile. */
static void share_grant(hf__release *release, hf__held_grant *held, int64_t now_us)
{
    HF_ASSERT(held->state == HF__GRANT_HELD && held->claim.mode == HF_MODE_EXCLUSIVE,
              "only a held write lock is downgraded");
    release->kind = HF__RELEASE_DOWNGRADE;
    release->stage = HF__STAGE_SOLE;
    hf__local_queue_grant_ended(held);
    release->held = hf__held_grant_ref(held);
    fill_request(release, now_us);
    held->claim.mode = HF_MODE_SHARED;
    held->pending_downgrade = true;
}

/* Under the mutex. */
static int leave(hf__release *release, hf__held_grant *held, int64_t now_us, hf_error *err)
{
    unsigned writers, readers;

    if (!hf__held_grant_leave(held, release->lock, release->lock->mode))
        return hf__fail(err, HF_NOT_OWNER, "the calling owner does not hold the lock in this mode");
    release->was_lost = hf__held_grant_is_lost(held, now_us);
    writers = hf__held_grant_levels(held, HF_MODE_EXCLUSIVE);
    readers = hf__held_grant_levels(held, HF_MODE_SHARED);
    if (writers + readers == 0) {
        end_grant(release, held, now_us);
        return HF_OK;
    }
    if (release->was_lost) {
        if (release->lock->level_count == 0)
            hf__callbacks_cancel(held->client, held, release->lock);
        return lost_status(err);
    }
    if (writers > 0 || held->claim.kind != HF_KIND_RW || held->claim.mode == HF_MODE_SHARED)
        return HF_OK;
    share_grant(release, held, now_us);
    return HF_OK;
}

/* Under the mutex. A hand-over does not wait, because the deadline of its attempt is running. */
static void enter_window(hf__release *release, int64_t now_us)
{
    if (release->next != NULL)
        release->entry.wake = NULL;
    hf__window_enter(release->lock->client, &release->entry, HF__WINDOW_RELEASE, now_us);
}

/* Under the mutex. The local part of one kind of release. It sets the stage if there is a request to send. */
typedef int local_part_fn(hf__release *release, hf_error *err);

static int fail_not_owner(hf_error *err)
{
    return hf__fail(err, HF_NOT_OWNER, "the calling owner holds nothing through this handle");
}

static int leave_own_level(hf__release *release, hf_error *err)
{
    hf__held_grant *held = hf__caller_grant(release->lock);

    return held != NULL ? leave(release, held, hf__now_us(), err) : fail_not_owner(err);
}

/* The level stays a writer's, so that this handle releases it. */
static int downgrade_own_grant(hf__release *release, hf_error *err)
{
    hf__held_grant *held = hf__caller_grant(release->lock);
    int64_t         now_us = hf__now_us();

    if (release->lock->kind != HF_KIND_RW || release->lock->mode != HF_MODE_EXCLUSIVE)
        return hf__fail(err, HF_EINVALID, "only a write lock can be downgraded");
    if (held == NULL || hf__held_grant_levels(held, HF_MODE_EXCLUSIVE) == 0)
        return fail_not_owner(err);
    if (hf__held_grant_is_lost(held, now_us))
        return hf__fail(err, HF_LOST, "the grant has ended");
    if (hf__held_grant_levels(held, HF_MODE_EXCLUSIVE) > 1)
        return hf__fail(err, HF_EINVALID,
                        "a re-entered write lock cannot be downgraded; release its inner levels first");
    if (held->attached || held->detaching)
        return hf__fail(err, HF_EUNSUPPORTED,
                        "a token would still stand for the write lock; downgrade before detaching");
    if (held->claim.mode == HF_MODE_EXCLUSIVE)
        share_grant(release, held, now_us);
    return HF_OK;
}

static int begin(hf__release *release, local_part_fn *local_part, hf_lock *lock, hf__result *result, hf_error *err)
{
    hf_client *client = lock->client;
    int        status;

    release->lock = lock;
    release->kind = HF__RELEASE_PLAIN;
    release->stage = HF__STAGE_NONE;
    release->status = HF_OK;
    release->was_lost = release->vacates_handle = false;
    release->held = release->partner = NULL;
    release->result = result;
    release->next = NULL;
    release->beside = NULL;
    hf__client_lock(client);
    status = hf__client_enter(client, err);
    if (status == HF_OK) {
        status = local_part(release, err);
        assert_stage(release);
        if (release->stage == HF__STAGE_NONE)
            hf__client_leave(client);
        else
            enter_window(release, hf__now_us());
    }
    hf__client_unlock(client);
    free(release->result);
    return status;
}

int hf__release_begin(hf__release *release, hf_lock *lock, hf__result *result, hf_error *err)
{
    return begin(release, leave_own_level, lock, result, err);
}

int hf__release_begin_downgrade(hf__release *release, hf_lock *lock, hf_error *err)
{
    return begin(release, downgrade_own_grant, lock, NULL, err);
}

int64_t hf__release_waits_until(const hf__release *release)
{
    if (release->entry.state != HF__WINDOW_WAITING)
        return 0;
    return hf__window_wait_until(release->lock->client, release->request.deadline_us);
}

bool hf__release_end_wait(hf__release *release)
{
    hf_client *client = release->lock->client;
    int64_t    now_us = hf__now_us();
    bool       admitted;

    hf__client_lock(client);
    admitted = release->entry.state != HF__WINDOW_WAITING;
    if (!admitted) {
        hf__window_leave(client, &release->entry, false, now_us);
        release->request.status = hf__window_fail(client, now_us, &release->request.err);
    }
    hf__client_unlock(client);
    return admitted;
}

/* From hf_complete(), HF_EINVALID and HF_EEXHAUSTED would tell the caller that it still holds the grant. */
static int failure_status(const hf_request *request, hf_error *err)
{
    bool misleading = request->release.complete && (request->status == HF_EINVALID || request->status == HF_EEXHAUSTED);
    int  status = misleading ? HF_EUNREACHABLE : request->status;

    if (err != NULL) {
        *err = request->err;
        err->status = status;
    }
    return status;
}

/* Under the mutex. Partners have two releases, and a downgrade's grant counts when it is set to lost. */
static int count_loss(const hf__release *release, hf_error *err)
{
    if (release->status != HF_LOST && !is_downgrade(release))
        release->held->client->stats.lost++;
    return lost_status(err);
}

/* Under the mutex. A claim that the store did not find before its deadline was removed by force, and counts as lost. */
static int release_status(hf__release *release, hf_error *err)
{
    if (release->request.status == HF_OK && !release->was_lost && !release->request.verdict.found)
        return count_loss(release, err);
    if (release->request.status != HF_OK)
        release->held->client->stats.server_errors++;
    if (release->was_lost)
        return lost_status(err);
    return release->request.status == HF_OK ? HF_OK : failure_status(&release->request, err);
}

/* Under the mutex. */
static void apply_reply(hf__release *release, int64_t now_us)
{
    hf__held_grant *held = release->held;

    if (is_downgrade(release) && release->request.status == HF_OK) {
        held->pending_downgrade = false;
        if (!release->request.verdict.found)
            hf__held_grant_set_lost(held);
    }
    if (release->request.status == HF_OK) {
        hf__client_note_release(held->client, &release->request, now_us);
        hf__held_grant_unref(held);
    } else if (is_downgrade(release) && held->state == HF__GRANT_RELEASED) {
        hf__held_grant_unref(held); /* a retry would replace the pending release */
    } else {
        hf__pending_release_add(held, &release->request, now_us);
    }
}

static int fail_unsent(hf_request *request)
{
    return hf__fail(&request->err, HF_EUNREACHABLE, "the deadline passed before the release could be sent");
}

/* Under the mutex, after the release of the handle's own name. If that has found a loss, the partner is not marked
 * done. If the store has answered, the partner gets a server timeout of its own. */
static void turn_to_partner(hf__release *release)
{
    hf__held_grant *partner = release->partner;
    int64_t         now_us = hf__now_us(), deadline_us = release->request.deadline_us;

    release->stage = HF__STAGE_PARTNER;
    release->held = partner;
    release->partner = NULL;
    release->was_lost = release->status == HF_LOST;
    if (release->was_lost) {
        free(partner->once->result);
        partner->once->result = NULL;
    }
    if (release->request.status == HF_OK && now_us <= deadline_us)
        deadline_us = hf__after_ms(now_us, partner->client->server_timeout_ms);
    hf__held_grant_fill_release(partner, &release->request, deadline_us);
}

/* Under the mutex. Takes the reply about `held`, and gives up the reference. Only the mark decides the outcome of a
 * completion. */
static void settle(hf__release *release, hf_error *err)
{
    int status = release_status(release, err);

    if (status != HF_OK || release->request.release.complete)
        release->status = status;
    if (status < 0 && !is_downgrade(release))
        hf__unconfirmed_follow(release->lock, release->held, &release->request);
    apply_reply(release, hf__now_us());
    release->held = NULL;
}

/* Under the mutex. Returns true if another request follows. */
static bool take_reply(hf__release *release, hf_error *err)
{
    hf_request *request = &release->request;

    switch (release->stage) {
    case HF__STAGE_SOLE:
        settle(release, err);
        break;
    case HF__STAGE_FIRST:
        settle(release, release->partner->once->result == NULL ? err : NULL);
        turn_to_partner(release);
        if (hf__now_us() < request->deadline_us)
            return true;
        request->status = fail_unsent(request);
        [[fallthrough]];
    case HF__STAGE_PARTNER:
        settle(release, err);
        release->stage = HF__STAGE_EPILOGUE;
        [[fallthrough]];
    case HF__STAGE_EPILOGUE:
        return release->lock->extension->on_released(release, request);
    case HF__STAGE_NONE:
        break;
    }
    return false;
}

/* Under the mutex. Moves on after a reply, and returns true if another request follows. */
static bool advance(hf__release *release, hf_error *err)
{
    HF_ASSERT(release->stage != HF__STAGE_NONE, "only a release that has a request gets a reply");
    assert_stage(release);
    release->next = NULL;
    if (!take_reply(release, err))
        release->stage = HF__STAGE_NONE;
    assert_stage(release);
    return release->stage != HF__STAGE_NONE;
}

bool hf__release_on_reply(hf__release *release, hf_error *err)
{
    hf_client *client = release->lock->client;
    bool       more;

    hf__client_lock(client);
    hf__window_leave(client, &release->entry, release->request.status == HF_OK, hf__now_us());
    more = advance(release, err);
    if (!more) {
        vacate_handle(release);
        hf__client_leave(client);
    }
    hf__client_unlock(client);
    return more;
}

/* Call without the mutex. A request whose deadline has passed fails unsent, and becomes a pending release. */
static void send_release(hf_client *client, hf__release *release, int64_t bound_us)
{
    hf_request *request = &release->request;
    hf_request *next = release->next != NULL ? &release->next->request : NULL;

    if (bound_us < request->deadline_us)
        request->deadline_us = bound_us;
    if (request->deadline_us > hf__now_us() || release->beside != NULL) { /* each of those needs a reply */
        hf__call(client, request, next, release->beside);
        return;
    }
    request->status = fail_unsent(request);
    if (next != NULL)
        hf__call_begin(client->store, next);
}

static int release_blocking(local_part_fn *local_part, hf_lock *lock, hf__result *result, int64_t bound_us,
                            hf_error *err)
{
    hf__release release;
    int         status;

    release.entry = (hf__window_entry){.wake = NULL}; /* the number of threads limits blocking releases */
    status = begin(&release, local_part, lock, result, err);
    if (release.stage == HF__STAGE_NONE)
        return status;
    do
        send_release(lock->client, &release, bound_us);
    while (hf__release_on_reply(&release, err));
    return release.status;
}

int hf__release_until(hf_lock *lock, int64_t bound_us, hf_error *err)
{
    return release_blocking(leave_own_level, lock, NULL, bound_us, err);
}

int hf__downgrade(hf_lock *lock, hf_error *err)
{
    return release_blocking(downgrade_own_grant, lock, NULL, HF_NEVER_US, err);
}

int hf__complete(hf_lock *lock, hf__result *result, hf_error *err)
{
    return release_blocking(leave_own_level, lock, result, HF_NEVER_US, err);
}

void hf__release_forget(hf__held_grant *held)
{
    hf__release release = {.lock = held->levels.lock, .vacates_handle = held->thread == NULL && !held->client->closed};

    hf__held_grant_end(held, hf__now_us());
    hf__local_queue_grant_ended(held);
    vacate_handle(&release);
    hf__callbacks_cancel(held->client, held, NULL);
    hf__held_grant_unref(held);
}

/* Under the mutex. Returns a grant with levels through this handle. Tries the caller's first, to avoid a scan. */
static hf__held_grant *any_grant_of(hf_lock *lock)
{
    hf__held_grant *held = hf__caller_grant(lock);
    hf__held_grant *next;

    if (held != NULL && hf__held_grant_has_level(held, lock))
        return held;
    HASH_ITER (hh, lock->client->grants, held, next)
        if (hf__held_grant_has_level(held, lock))
            return held;
    return NULL;
}

/* Under the mutex. Drops one level on behalf of its owner. */
static int drop_level(hf__release *release, hf_error *err)
{
    hf__held_grant *held = any_grant_of(release->lock);

    if (held != NULL && held->attached)
        hf__release_forget(held);
    else if (held != NULL)
        return leave(release, held, hf__now_us(), err);
    return HF_OK;
}

void hf__release_begin_drop(hf__release *release, hf_lock *lock)
{
    begin(release, drop_level, lock, NULL, NULL);
}

static void unlink_from_grants(hf_lock *lock)
{
    hf__held_grant *held, *next;

    if (lock->grant_links == 0)
        return;
    HASH_ITER (hh, lock->client->grants, held, next)
        hf__held_grant_unlink(held, lock);
}

static void release_all_of_handle(hf_lock *lock, int64_t bound_us)
{
    hf_client  *client = lock->client;
    hf__release release;
    bool        open;

    hf__client_lock(client);
    while ((open = hf__client_enter(client, NULL) == HF_OK) && lock->level_count > 0) {
        release = (hf__release){.lock = lock};
        drop_level(&release, NULL);
        if (release.stage == HF__STAGE_NONE) {
            hf__client_leave(client);
            continue;
        }
        hf__client_unlock(client);
        do
            send_release(client, &release, bound_us);
        while (hf__release_on_reply(&release, NULL));
        hf__client_lock(client);
    }
    hf__forced_claim_release(lock);
    if (open)
        hf__client_leave(client);
    unlink_from_grants(lock);
    hf__unconfirmed_free(lock);
    hf__callbacks_cancel(client, NULL, lock);
    hf__client_unlock(client);
}

void hf__release_and_free(hf_lock *lock)
{
    hf_client *client = lock->client;

    release_all_of_handle(lock, hf__after_ms(hf__now_us(), client->server_timeout_ms));
    hf__wakeup_close(&lock->has_lost);
    if (lock->extension != NULL)
        lock->extension->free(lock->extension_state);
    free(lock->result);
    free(lock);
    hf__client_unref(client);
}

/* Under the mutex. Ends a grant of a closing client. The table has both grants of a pair, but only the one on the
 * handle's own name has levels, and its release takes the derived one with it. */
static void end_all_levels(hf__release *release, hf__held_grant *grant)
{
    hf__held_grant *held = grant->derived ? grant->partner : grant;
    int64_t         now_us = hf__now_us();

    *release = (hf__release){.lock = held->levels.lock};
    release->was_lost = hf__held_grant_is_lost(held, now_us);
    end_grant(release, held, now_us);
}

/* Under the mutex, which it unlocks for each request. */
static void release_now(hf_client *client, hf__release *release, int64_t bound_us)
{
    do {
        hf__client_unlock(client);
        send_release(client, release, bound_us);
        hf__client_lock(client);
    } while (advance(release, NULL));
}

/* Under the mutex. The renewer sends many releases side by side. */
static void leave_to_renewer(hf__release *release, int64_t now_us)
{
    hf__pending_release_add_unsent(release->held, release->request.release.keep_ms, now_us);
    if (release->stage != HF__STAGE_FIRST)
        return;
    hf__pending_release_add_unsent(release->partner, 0, now_us);
    release->lock->extension->on_released(release, NULL);
}

/* Under the mutex. Judges by the last release whether the others would take long, one after the other. */
static bool would_take_long(const hf_client *client, int64_t last_us)
{
    if (!hf__client_overlaps_requests(client))
        return false;
    return last_us * HASH_COUNT(client->grants) > hf__after_ms(0, client->server_timeout_ms) / CLOSE_DIVISOR;
}

/* Under the mutex. */
static void await_renewer(hf_client *client, int64_t bound_us)
{
    while (hf__pending_releases_are_leaving(client) && hf__now_us() < bound_us)
        hf__cond_wait_until(&client->idle, &client->mutex, bound_us);
}

void hf__release_all_of_client(hf_client *client, int64_t bound_us)
{
    hf__release release;
    bool        side_by_side = false;

    hf__client_lock(client);
    while (client->grants != NULL) {
        int64_t now_us = hf__now_us();
        if (client->grants->attached) {
            hf__release_forget(client->grants);
            continue;
        }
        end_all_levels(&release, client->grants);
        if (side_by_side) {
            leave_to_renewer(&release, now_us);
            continue;
        }
        release_now(client, &release, bound_us);
        side_by_side = would_take_long(client, hf__now_us() - now_us);
    }
    if (side_by_side || (client->has_given_up_force && !client->manual))
        await_renewer(client, bound_us);
    hf__client_unlock(client);
}
