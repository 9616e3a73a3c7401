/* SPDX-License-Identifier: MIT */
/*
 * A claim has one call of the library at a time. It uses the non-blocking forms, in which a waiter costs no thread.
 * But a result that needs a companion's mark is stored and checked on the pool's threads.
 */
#include "serve/claims.h"

#include <stdlib.h>
#include <sys/param.h>

#include "serve/claim.h"

static void start_release(struct claim *claim);

static void end_claim(struct claim *claim, int release_status, const hf_error *err)
{
    if (claim->release_id != 0)
        output_reply(&claim->call.agent->output, claim->release_id, release_status, err);
    HASH_DEL(claim->call.agent->claims, claim);
    handle_free(&claim->handle);
    free(claim->result.data);
    free(claim->unchecked);
    free(claim);
}

static void on_granted(struct claim *claim)
{
    struct output *output = &claim->call.agent->output;

    claim->state = HELD;
    output_begin(output, claim->id, HF_OK, NULL);
    claim_describe_promise(claim, claim->asked_us);
    handle_describe_grant(&claim->handle, output);
    output_end(output);
}

static void on_refused(struct claim *claim, int status, const hf_error *err)
{
    struct output *output = &claim->call.agent->output;

    output_begin(output, claim->id, status, err);
    if (status == HF_DONE)
        handle_describe_result(&claim->handle, err->holder.since_ms, output);
    output_end(output);
    end_claim(claim, HF_OK, NULL);
}

static void on_withdrawn(struct claim *claim, bool granted)
{
    if (claim->release_id != 0)
        output_fail(&claim->call.agent->output, claim->id, HF_CANCELLED, "the wait was cancelled");
    else
        output_fail(&claim->call.agent->output, claim->id, HF_LOST, "the wait has ended, because no ping came");
    if (granted)
        start_release(claim);
    else
        end_claim(claim, HF_OK, NULL);
}

static int check_result(struct call *call, hf_error *err)
{
    struct claim *claim = (struct claim *)call;

    *err = *claim->unchecked;
    return handle_check_result(&claim->handle, call->agent->client, err);
}

/* The library has nothing to wait for if the release failed before its request. */
static int await_release(struct call *call, hf_error *err)
{
    struct claim *claim = (struct claim *)call;
    int           status = hf_await_release(claim->handle.lock, claim->release_wait_ms, err);

    if (status != HF_EINVALID)
        return status;
    *err = *claim->unchecked;
    return err->status;
}

/* Starts a second call, which looks into an outcome. The claim keeps its state, and on_done() gets the final one. */
static bool start_check(struct claim *claim, int (*run)(struct call *call, hf_error *err), const hf_error *outcome)
{
    claim->call.run = run;
    claim->unchecked = malloc(sizeof(*outcome));
    if (claim->unchecked == NULL)
        return false;
    *claim->unchecked = *outcome;
    return call_start(&claim->call);
}

static void on_released(struct claim *claim, int status, const hf_error *err)
{
    bool may_succeed =
        status < 0 && claim->release_wait_ms > 0 && claim->unchecked == NULL && hf_error_is_temporary(err);

    if (!may_succeed || !start_check(claim, await_release, err))
        end_claim(claim, status, err);
}

static void on_done(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    struct claim *claim = arg;

    (void)lock, (void)grant;
    if (claim->state == RELEASING)
        on_released(claim, status, err);
    else if (claim->state == WITHDRAWING)
        on_withdrawn(claim, status == HF_OK);
    else if (status == HF_OK)
        on_granted(claim);
    else if (status != HF_DONE || claim->unchecked != NULL || !handle_has_full_result(&claim->handle))
        on_refused(claim, status, err);
    else if (!start_check(claim, check_result, err))
        on_refused(claim, agent_exhausted.status, &agent_exhausted);
}

/* A release waits for this callback while it holds the agent's mutex. */
static void on_lost(hf_lock *lock, void *arg)
{
    struct agent *agent = arg;

    (void)lock;
    atomic_store(&agent->has_losses, true);
    agent_wake(agent);
}

/* ---- blocking calls ---- */

static void end_blocking(struct call *call, int status, const hf_error *err)
{
    on_done(NULL, status, NULL, err, call);
}

static int release(struct call *call, hf_error *err)
{
    struct claim *claim = (struct claim *)call;

    if (claim->result.data != NULL)
        return handle_complete(&claim->handle, call->agent->client, call->agent->listed_pid, &claim->result, err);
    return hf_release(claim->handle.lock, err);
}

/* ---- the requests ---- */

/* Without memory or threads, the release holds up the whole agent for at most one server timeout. */
static void start_release(struct claim *claim)
{
    hf_lock *lock = claim->handle.lock;
    hf_error err;

    claim->state = RELEASING;
    claim->call.run = release;
    if (claim->result.length == HF_RESULT_MAX && call_start(&claim->call))
        return;
    int status = claim->result.data != NULL
                     ? hf_complete_start(lock, claim->result.data, claim->result.length, on_done, claim)
                     : hf_release_start(lock, on_done, claim);
    if (status != HF_OK)
        end_claim(claim, release(&claim->call, &err), &err);
}

static void give_up(struct claim *claim)
{
    if (claim->changes != NULL) {
        claim->state = RELEASING;
        claim->on_idle = start_release;
    } else if (claim->state == HELD || claim->state == LOST) {
        start_release(claim);
    } else if (claim->state == WAITING) {
        claim->state = WITHDRAWING;
        hf_cancel(claim->handle.lock);
    }
}

static int64_t silent_from_us(const struct agent *agent)
{
    return agent->ended_us != 0 ? 0 : agent->heard_us + 1000 * agent->watchdog_ms;
}

static void start_acquire(struct claim *claim, struct agent *agent, struct serve_request *request)
{
    hf_error err;

    *claim = (struct claim){.call = {.agent = agent, .done = end_blocking},
                            .is_once = request->op == OP_ONCE,
                            .has_fixed_lease = request->lock.lease_ms > 0,
                            .id = request->id,
                            .asked_us = agent->heard_us};
    HASH_ADD(hh, agent->claims, id, sizeof(claim->id), claim);
    agent_check_at(agent, silent_from_us(agent));
    request->lock.owner = HF_OWNER_HANDLE;
    request->lock.lost = on_lost;
    request->lock.lost_arg = agent;
    if (handle_open(&claim->handle, agent->client, request, &err) != HF_OK)
        on_refused(claim, err.status, &err);
    else if (hf_acquire_start(claim->handle.lock, request->wait_ms, on_done, claim) != HF_OK)
        on_refused(claim, agent_exhausted.status, &agent_exhausted);
}

void claims_acquire(struct agent *agent, struct serve_request *request)
{
    struct claim *claim;

    if (claim_find(agent, request->id) != NULL)
        output_fail(&agent->output, request->id, HF_EINVALID, "a wait or a grant has this id already");
    else if ((claim = malloc(sizeof(*claim))) == NULL)
        output_fail(&agent->output, request->id, agent_exhausted.status, agent_exhausted.text);
    else
        start_acquire(claim, agent, request);
}

void claims_release(struct agent *agent, struct serve_request *request)
{
    struct claim *claim = claim_find(agent, request->of);

    if (claim == NULL || claim->state == RELEASING || claim->state == WITHDRAWING) {
        output_fail(&agent->output, request->id, HF_LOST, "the grant had ended before its release");
    } else if (request->result.data != NULL && (!claim->is_once || claim->state == WAITING)) {
        output_fail(&agent->output, request->id, HF_EINVALID, "only a grant of once takes a result");
    } else {
        claim->release_id = request->id;
        claim->release_wait_ms = request->wait_ms;
        claim->result = request->result;
        request->result.data = NULL;
        give_up(claim);
    }
}

void claims_cause(struct agent *agent, const struct serve_request *request)
{
    struct claim *claim = claim_find(agent, request->of);
    hf_error      err;
    int           status = claim != NULL && claim->state == WAITING ? hf_wait_status(claim->handle.lock, &err) : HF_OK;

    output_reply(&agent->output, request->id, status, &err);
}

void claims_ping(struct agent *agent, const struct serve_request *request)
{
    struct output *output = &agent->output;
    const char    *opening = "[";

    output_begin(output, request->id, HF_OK, NULL);
    output_json(output, ",\"grants\":[");
    for (struct claim *claim = agent->claims; claim != NULL; claim = claim->hh.next) {
        if (claim->state != HELD)
            continue;
        output_number(output, opening, claim->id);
        output_number(output, ",", claim_promise(claim, agent->heard_us));
        output_json(output, "]");
        opening = ",[";
    }
    output_json(output, "]");
    output_end(output);
}

/* When the agent gives the claim up. A lost hf_all keeps its other members until the promise ends. */
static int64_t end_of(const struct claim *claim)
{
    if (claim->state == WAITING)
        return silent_from_us(claim->call.agent);
    return claim->state == HELD && claim->is_kept ? NEVER : claim->promised_us;
}

static void check_claim(struct claim *claim, int64_t now_us)
{
    struct agent *agent = claim->call.agent;

    if (claim->state == HELD && (now_us >= end_of(claim) || claim_left_ms(claim) == 0))
        claim_report_loss(claim);
    int64_t end_us = end_of(claim);
    if (now_us >= end_us)
        give_up(claim);
    else
        agent->check_us = MIN(agent->check_us, end_us);
}

void claims_check(struct agent *agent, bool application_is_dead)
{
    int64_t now_us = application_is_dead ? NEVER : agent_now_us();

    agent->check_us = NEVER;
    for (struct claim *claim = agent->claims, *next; claim != NULL; claim = next) {
        next = claim->hh.next;
        check_claim(claim, now_us);
    }
}
