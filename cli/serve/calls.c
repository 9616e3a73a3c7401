/* SPDX-License-Identifier: MIT */
/* See calls.h. */
#include "serve/calls.h"

#include "serve/standby.h"

#define AT_ONCE_US 1

/* Makes the call, and locks the mutex. */
static int run(struct call *call, hf_error *err)
{
    int status = call->run(call, err);

    pthread_mutex_lock(&call->agent->mutex);
    return status;
}

static void finish(struct call *call, int status, const hf_error *err)
{
    struct agent *agent = call->agent;

    call->done(call, status, err);
    if (!output_flush(&agent->output) || agent->output.broken || agent->ended_us != 0)
        agent_wake(agent);
}

static void run_in_pool(struct task *task)
{
    struct call  *call = (struct call *)task;
    struct agent *agent = call->agent;
    hf_error      err;

    finish(call, run(call, &err), &err);
    pthread_mutex_unlock(&agent->mutex);
}

bool call_start(struct call *call, bool may_keep)
{
    struct agent *agent = call->agent;

    call->task.run = run_in_pool;
    if (!may_keep || !agent->has_standby || agent->kept != NULL)
        return pool_start(&call->task);
    agent->kept = call;
    return true;
}

static void vacate(struct agent *agent, int64_t until_us)
{
    agent->is_vacant = true;
    standby_arm(until_us);
}

static bool take_loop(struct agent *agent)
{
    if (!agent->is_vacant)
        return false;
    agent->is_vacant = false;
    standby_disarm();
    return true;
}

/* The loop is taken back before the reply leaves, or the next request would wake the standby. */
void calls_run_kept(struct agent *agent)
{
    struct call *call = agent->kept;
    hf_error     err;

    if (call == NULL)
        return;
    agent->kept = NULL;
    vacate(agent, agent->output.length > 0 || agent->ended_us != 0 ? AT_ONCE_US : agent->check_us);
    pthread_mutex_unlock(&agent->mutex);
    int  status = run(call, &err);
    bool has_loop = take_loop(agent);

    finish(call, status, &err);
    if (!has_loop)
        calls_stand_by(agent);
}

void calls_stand_by(struct agent *agent)
{
    agent->has_standby = true;
    while (!take_loop(agent)) {
        pthread_mutex_unlock(&agent->mutex);
        standby_wait();
        pthread_mutex_lock(&agent->mutex);
    }
    agent->has_standby = false;
}

void calls_leave_loop(struct agent *agent)
{
    vacate(agent, AT_ONCE_US);
}
