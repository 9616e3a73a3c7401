/* SPDX-License-Identifier: MIT */
/* See session.h. */
#include "stores/etcd/session/session.h"

#include <sys/param.h>

#include "base/time/clock.h"
#include "stores/etcd/session/lease.h"

#define KEEPALIVES_PER_TTL 3

hf__etcd_session hf__etcd_session_now(hf__etcd *etcd)
{
    hf__etcd_session session;

    pthread_mutex_lock(&etcd->mutex);
    session = etcd->session;
    pthread_mutex_unlock(&etcd->mutex);
    return session;
}

int64_t hf__etcd_session_due_us(const hf__etcd_session *session)
{
    const hf__etcd_lease *lease = &session->lease;

    return lease->id != 0 ? hf__after_ms(lease->from_us, session->keepalive_ms) : HF_NEVER_US;
}

int64_t hf__etcd_session_validity_ms(const hf__etcd_session *session, int64_t lease)
{
    if (lease != session->lease.id)
        return 0;
    return hf__ms_until(hf__after_ms(session->lease.from_us, session->lease.ttl_ms), hf__now_us());
}

void hf__etcd_session_guard_lost(hf__etcd *etcd, int64_t guard)
{
    pthread_mutex_lock(&etcd->mutex);
    if (etcd->session.guard == guard)
        etcd->session.guard = 0;
    pthread_mutex_unlock(&etcd->mutex);
}

/* Does nothing if the session with the lease `old` was abandoned meanwhile. */
static void replace(hf__etcd *etcd, int64_t old, hf__etcd_session session)
{
    pthread_mutex_lock(&etcd->mutex);
    if (etcd->session.lease.id == old)
        etcd->session = session;
    hf__etcd_schedule(etcd, hf__etcd_session_due_us(&session));
    pthread_mutex_unlock(&etcd->mutex);
}

/* As in the core's renewals, the time that holders need to stop does not count. */
static int64_t keepalive_ms(const hf_store_env *env, int64_t ttl_ms)
{
    int64_t grace_ms = env->renew_ms > 0 ? env->watchdog_ms - KEEPALIVES_PER_TTL * env->renew_ms : 0;

    return (ttl_ms - MIN(grace_ms, ttl_ms / 3)) / KEEPALIVES_PER_TTL;
}

static int create_lease(hf__etcd_op *op)
{
    hf__etcd_session session = {0};
    int              status = hf__etcd_lease_grant(op, op->etcd->config.session_ms, &session.lease);

    if (status != HF_OK)
        return status;
    session.keepalive_ms = keepalive_ms(op->etcd->env, session.lease.ttl_ms);
    op->etcd->term = hf__etcd_term(op->call.reply);
    replace(op->etcd, 0, session);
    return HF_OK;
}

static int write_guard(hf__etcd_op *op, hf__etcd_session session)
{
    int status;

    hf__etcd_put_guard(&op->call.request, op->etcd->guard_key.text, session.lease.id);
    status = hf__etcd_commit(op);
    if (status != HF_OK && !hf__etcd_forget_gone_lease(op, status))
        return status;
    session.guard = hf__etcd_revision(op->call.reply);
    replace(op->etcd, session.lease.id, status == HF_OK ? session : (hf__etcd_session){0});
    return HF_OK;
}

/* A member may accept every keepalive and fail every read. Once the grants are lost, the client abandons the lease,
 * because more keepalives would only block their names. */
static int read_after_keepalive(hf__etcd_op *op)
{
    hf__etcd_session session = hf__etcd_session_now(op->etcd);
    int              status;

    hf__etcd_get(&op->call.request, HF__THEN, op->etcd->guard_key.text);
    status = hf__etcd_commit(op);
    if (status != HF_OK && hf__etcd_session_validity_ms(&session, session.lease.id) == 0)
        replace(op->etcd, session.lease.id, (hf__etcd_session){0});
    return status;
}

/*
 * A keepalive does not go through Raft. A deposed leader may confirm it while the new leader lets the lease expire.
 * So its answer counts only if the term is the same before it, in it, and in a linearizable read after it. A leader
 * that is elected later starts the TTL anew.
 */
static int keep_alive(hf__etcd_op *op, hf__etcd_session session)
{
    hf__etcd *etcd = op->etcd;
    bool      alive, same_term;
    int       status;

    do {
        session.lease.from_us = hf__now_us();
        if ((status = hf__etcd_lease_keep_alive(op, session.lease.id, &alive)) != HF_OK)
            return status;
        same_term = hf__etcd_term(op->call.reply) == etcd->term;
        if ((status = read_after_keepalive(op)) != HF_OK)
            return status;
        same_term &= hf__etcd_term(op->call.reply) == etcd->term;
        etcd->term = hf__etcd_term(op->call.reply);
    } while (!same_term);
    replace(etcd, session.lease.id, alive ? session : (hf__etcd_session){0});
    return HF_OK;
}

static bool is_usable(const hf__etcd_session *session)
{
    return session->guard != 0 && hf__etcd_session_validity_ms(session, session->lease.id) > session->lease.ttl_ms / 2;
}

/* Takes one step towards a usable session. */
static int repair(hf__etcd_op *op)
{
    hf__etcd_session session = hf__etcd_session_now(op->etcd);

    if (session.lease.id == 0)
        return create_lease(op);
    if (session.guard == 0)
        return write_guard(op, session);
    return is_usable(&session) ? HF_OK : keep_alive(op, session);
}

int hf__etcd_session_ensure(hf__etcd_op *op, hf__etcd_session *session)
{
    for (int status = HF_OK;;) {
        *session = hf__etcd_session_now(op->etcd);
        if (status != HF_OK || is_usable(session))
            return status;
        if (!hf__fair_mutex_lock(&op->etcd->session_update, op->call.deadline_us))
            return hf__etcd_blocked(op);
        status = repair(op);
        hf__fair_mutex_unlock(&op->etcd->session_update);
    }
}

int hf__etcd_session_renew(hf__etcd_op *op, bool force)
{
    hf__etcd_session session;
    int              status = HF_OK;

    if (!hf__fair_mutex_lock(&op->etcd->session_update, op->call.deadline_us))
        return hf__etcd_blocked(op);
    session = hf__etcd_session_now(op->etcd);
    if (session.lease.id != 0 && (force || hf__now_us() >= hf__etcd_session_due_us(&session)))
        status = keep_alive(op, session);
    hf__fair_mutex_unlock(&op->etcd->session_update);
    return status;
}
