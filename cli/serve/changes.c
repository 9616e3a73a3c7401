/* SPDX-License-Identifier: MIT */
/* See changes.h. */
#include "serve/changes.h"

#include <stdlib.h>
#include <utlist.h>

struct change {
    struct call    call; /* first, so that a call is its change */
    struct change *next;
    struct claim  *claim;
    int64_t        id, asked_us; /* of the request */
    int64_t        lease_ms;
    void (*checked)(void *arg); /* NULL: the change is a request of the application */
    void *arg;
};

static int extend(struct call *call, hf_error *err)
{
    const struct change *change = (struct change *)call;

    return hf_renew(change->claim->handle.lock, change->lease_ms, err);
}

static int downgrade(struct call *call, hf_error *err)
{
    return hf_downgrade(((struct change *)call)->claim->handle.lock, err);
}

static void reply_lost(struct agent *agent, int64_t id)
{
    output_fail(&agent->output, id, HF_LOST, "the grant has ended");
}

/* A release that the application has asked for meanwhile is no loss. */
static void reply_with_promise(struct claim *claim, int64_t id, int64_t asked_us)
{
    struct agent *agent = claim->call.agent;

    if ((claim->state != HELD && claim->release_id == 0) || claim_left_ms(claim) == 0) {
        reply_lost(agent, id);
        return;
    }
    output_begin(&agent->output, id, HF_OK, NULL);
    claim_describe_promise(claim, asked_us);
    output_end(&agent->output);
}

/* Reports the outcome of the claim's first change, and removes it. */
static void end_first_change(struct claim *claim, int status, const hf_error *err)
{
    struct change *change = claim->changes;

    if (status == HF_LOST && claim->state == HELD)
        claim_report_loss(claim);
    if (change->checked != NULL)
        change->checked(change->arg);
    else if (status == HF_OK && change->call.run == extend)
        reply_with_promise(claim, change->id, change->asked_us);
    else
        output_reply(&change->call.agent->output, change->id, status, err);
    LL_DELETE(claim->changes, change);
    free(change);
}

static void on_done(struct call *call, int status, const hf_error *err)
{
    struct claim *claim = ((struct change *)call)->claim;

    end_first_change(claim, status, err);
    while (claim->changes != NULL && !call_start(&claim->changes->call))
        end_first_change(claim, agent_exhausted.status, &agent_exhausted);
    if (claim->changes == NULL && claim->on_idle != NULL)
        claim->on_idle(claim);
}

/* Returns false if there is no memory or no thread. */
static bool add_change(struct claim *claim, int (*run)(struct call *call, hf_error *err), struct change wanted)
{
    struct change *change = malloc(sizeof(*change));

    if (change == NULL)
        return false;
    *change = wanted;
    change->call = (struct call){.agent = claim->call.agent, .run = run, .done = on_done};
    change->claim = claim;
    if (claim->changes == NULL && !call_start(&change->call)) {
        free(change);
        return false;
    }
    LL_APPEND(claim->changes, change);
    return true;
}

static void keep(struct claim *claim, int64_t id)
{
    struct agent *agent = claim->call.agent;

    if (!claim->has_fixed_lease) {
        output_fail(&agent->output, id, HF_EINVALID, "only a grant with a fixed lease can be kept without pings");
        return;
    }
    claim->is_kept = true;
    reply_with_promise(claim, id, agent->heard_us);
}

void changes_request(struct agent *agent, const struct serve_request *request)
{
    struct claim *claim = claim_find(agent, request->of);
    struct change change = {.id = request->id, .asked_us = agent->heard_us, .lease_ms = request->lock.lease_ms};

    if (claim != NULL && claim->state == WAITING)
        output_fail(&agent->output, request->id, HF_EINVALID, "the lock has not been granted yet");
    else if (claim == NULL || claim->state != HELD)
        reply_lost(agent, request->id);
    else if (request->op == OP_KEEP)
        keep(claim, request->id);
    else if (!add_change(claim, request->op == OP_EXTEND ? extend : downgrade, change))
        output_reply(&agent->output, request->id, agent_exhausted.status, &agent_exhausted);
}

/* A renewal never shortens a lease, so the shortest one only asks. */
bool changes_check(struct claim *claim, void (*done)(void *arg), void *arg)
{
    return add_change(claim, extend, (struct change){.lease_ms = HF_LEASE_MIN_MS, .checked = done, .arg = arg});
}
