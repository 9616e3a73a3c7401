/* SPDX-License-Identifier: MIT */
/* See session.h. */
#include "stores/zookeeper/session/session.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/zookeeper/net/probe.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/cleanup.h"
#include "stores/zookeeper/session/connect.h"
#include "stores/zookeeper/session/io.h"
#include "stores/zookeeper/session/operation.h"

#define PROBE_MIN_MS 500 /* minimum time for probing the ports */

/* The timer thread: times operations out, cleans up expired claims, and does the I/O that has no driver. */
static int64_t timer_step(void *arg)
{
    hf__zk    *zk = arg;
    hf__timer *top;
    int64_t    next_us, now_us;

    hf__zk_lock(zk);
    zk->timer_next_us = 0;
    now_us = hf__now_us();
    while ((top = hf__heap_top(&zk->deadlines)) != NULL && top->at_us <= now_us)
        hf__zk_op_expire((hf__zk_op *)((char *)top - offsetof(hf__zk_op, deadline)));
    while ((top = hf__heap_top(&zk->leases)) != NULL && top->at_us <= now_us) {
        hf__zk_claim *claim = (hf__zk_claim *)((char *)top - offsetof(hf__zk_claim, lease));
        if (hf__zk_claim_check_expiry(zk, claim, now_us))
            hf__zk_cleanup(zk, claim);
    }
    next_us = hf__zk_io_background_step(zk);
    if ((top = hf__heap_top(&zk->deadlines)) != NULL && top->at_us < next_us)
        next_us = top->at_us;
    if ((top = hf__heap_top(&zk->leases)) != NULL && top->at_us < next_us)
        next_us = top->at_us;
    zk->timer_next_us = next_us;
    hf__zk_unlock(zk);
    return next_us;
}

/* True if each server has failed in TLS. */
static bool is_refused(const hf__zk *zk)
{
    return zk->refused_dials > 0 && zk->refused_dials >= zk->hosts.count;
}

static bool has_reply(const hf__zk *zk)
{
    return zk->verified || zk->auth_failed || zk->auth_required || is_refused(zk);
}

/* One server timeout after the start, or after the last step towards a session (contract 25). */
static int64_t open_deadline_us(const hf__zk *zk)
{
    return hf__after_ms(atomic_load(&zk->furthest_us), zk->base.env->server_timeout_ms);
}

/* Waits until left_ms before the deadline. */
static void await_reply(hf__zk *zk, int64_t left_ms)
{
    int64_t until_us;

    while (!has_reply(zk) && hf__now_us() < (until_us = open_deadline_us(zk) - left_ms * HF_US_PER_MS))
        hf__cond_wait_until(&zk->changed, &zk->mutex, until_us);
}

/* Called when half of the timeout has passed without progress. Finds out what listens on the ports. */
static void probe_ports(hf__zk *zk)
{
    int64_t      until_us = open_deadline_us(zk), min_us = hf__after_ms(hf__now_us(), PROBE_MIN_MS);
    size_t       count = zk->hosts.count;
    hf__address *addresses = count > 0 ? calloc(count, sizeof *addresses) : NULL;
    int          probe;

    zk->probe = HF__ZK_PORT_CLOSED;
    if (addresses == NULL)
        return;
    memcpy(addresses, zk->hosts.addresses, count * sizeof *addresses);
    if (until_us < min_us) /* this thread ran late on a busy machine */
        until_us = min_us;
    hf__zk_unlock(zk);
    probe = hf__zk_probe(addresses, count, until_us);
    hf__zk_lock(zk);
    zk->probe = probe;
    free(addresses);
}

static int open_failure(const hf__zk *zk, hf_error *err)
{
    const char *hosts = zk->config.hosts;

    if (zk->auth_failed)
        return hf__fail(err, HF_EREFUSED, "ZooKeeper at %.200s refused the user and password of the URL", hosts);
    if (zk->auth_required)
        return hf__fail(err, HF_EREFUSED, HF__ZK_AUTH_REQUIRED, hosts);
    if (is_refused(zk))
        return hf__fail(err, zk->refusal.status, "%s", zk->refusal.text);
    if (zk->probe != HF__ZK_PORT_CLOSED || zk->refusal.status != HF_OK)
        return hf__zk_fail_unanswered(zk, err);
    if (zk->hosts.count == 0)
        return hf__fail(err, HF_EUNREACHABLE,
                        "no host name of %.150s was resolved in time; check the names and the name servers", hosts);
    return hf__fail(err, HF_EUNREACHABLE, "no ZooKeeper server at %.200s opened a session within %lld ms", hosts,
                    (long long)zk->base.env->server_timeout_ms);
}

/* A server at its connection limit will accept the client later. The store then counts as open, and acquires wait. */
static bool await_open(hf__zk *zk)
{
    bool opened;

    hf__zk_lock(zk);
    await_reply(zk, zk->base.env->server_timeout_ms / 2);
    if (!has_reply(zk))
        probe_ports(zk);
    /* A busy server may have been too slow to reject the probe. */
    while (!has_reply(zk) && zk->probe == HF__ZK_PORT_ACCEPTS &&
           hf__ms_until(open_deadline_us(zk), hf__now_us()) > PROBE_MIN_MS)
        probe_ports(zk);
    await_reply(zk, 0);
    opened = zk->verified || (!has_reply(zk) && zk->probe == HF__ZK_PORT_REJECTS);
    hf__zk_unlock(zk);
    return opened;
}

/* The store's threads must not call getenv(), because the program may change its environment meanwhile. */
static bool is_traced(void)
{
    const char *trace = getenv("HOLDFAST_TRACE");

    return trace != NULL && trace[0] != '\0' && strcmp(trace, "0") != 0;
}

int hf__zk_session_open(hf__zk *zk, hf_error *err)
{
    int result;

    zk->is_traced = is_traced();
    atomic_init(&zk->furthest_us, hf__now_us());
    if (!hf__zk_hosts_init(&zk->hosts, zk->config.servers, zk->config.host_count))
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a store");
    hf__loop_init(&zk->timer_loop, timer_step, zk);
    hf__loop_init(&zk->session_loop, hf__zk_connect_step, zk);
    if ((result = hf__loop_start(&zk->timer_loop, "hf-zk-timer")) != 0 ||
        (result = hf__loop_start(&zk->session_loop, "hf-zk-session")) != 0) {
        hf__zk_session_close(zk);
        return hf__fail_sys(err, HF_EEXHAUSTED, result, "cannot start a thread of the store");
    }
    if (await_open(zk))
        return HF_OK;
    hf__zk_lock(zk);
    result = open_failure(zk, err);
    hf__zk_unlock(zk);
    hf__zk_session_close(zk);
    return result;
}

void hf__zk_session_close(hf__zk *zk)
{
    hf__zk_lock(zk);
    zk->closing = true;
    hf__zk_unlock(zk);
    hf__loop_stop(&zk->session_loop);
    hf__zk_connect_end(zk);
    hf__loop_stop(&zk->timer_loop);
    hf__loop_finish(&zk->session_loop);
    hf__loop_finish(&zk->timer_loop);
    hf__zk_hosts_finish(&zk->hosts);
}
