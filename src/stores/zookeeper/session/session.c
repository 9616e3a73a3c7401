/* SPDX-License-Identifier: MIT */
/* See session.h. */
#include "stores/zookeeper/session/session.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/thread.h"
#include "stores/zookeeper/net/hosts.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/cleanup.h"
#include "stores/zookeeper/session/events.h"
#include "stores/zookeeper/session/expiry.h"
#include "stores/zookeeper/session/io.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/session_validity.h"
#include "stores/zookeeper/session/watch.h"

#define AUTH_RETRY_MS 2000  /* after the servers rejected the credentials */
#define RETRY_MS 200        /* between tries to create a handle, as when no host resolves */
#define RESOLVE_MS 5000     /* between name lookups while disconnected */
#define PROBE_MIN_MS 500    /* minimum time for probing the ports */
#define RECONNECT_DIVISOR 3 /* a handle tries to reconnect for a third of the session timeout */

static bool is_traced(void)
{
    const char *trace = getenv("HOLDFAST_TRACE");

    return trace != NULL && trace[0] != '\0' && strcmp(trace, "0") != 0;
}

/* The C client logs only with HOLDFAST_TRACE. Otherwise its process-wide log level is 0: even a discarded line takes
 * libc locks, which a forked child could inherit in the locked state. */
static void log_line(const char *message)
{
    if (is_traced())
        fprintf(stderr, "zookeeper client: %s\n", message);
}

static void set_log_level(void)
{
    hf__zk_c.zoo_set_debug_level(is_traced() ? ZOO_LOG_LEVEL_INFO : (ZooLogLevel)0);
}

/* The server rejects credentials either here or by a session event. */
static void on_auth_reply(int rc, const void *data)
{
    hf__zk *zk = (hf__zk *)(uintptr_t)data;

    if (rc != ZAUTHFAILED)
        return;
    hf__zk_callback_enter(zk);
    zk->auth_failed = true;
    pthread_cond_broadcast(&zk->changed);
    hf__zk_callback_leave(zk);
}

/* The handle connects only when a thread does its I/O. */
static zhandle_t *make_handle(hf__zk *zk, const char *addresses)
{
    const clientid_t *session = zk->resume_id.client_id != 0 ? &zk->resume_id : NULL;
    zhandle_t *handle = hf__zk_c.zookeeper_init2(addresses, hf__zk_session_event, zk->config.session_ms, session, zk,
                                                 ZOO_NO_LOG_CLIENTENV, log_line);

    if (handle == NULL)
        return NULL;
    hf__zk_c.zoo_set_servers_resolution_delay(handle, -1);
    if (zk->config.digest != NULL)
        hf__zk_c.zoo_add_auth(handle, "digest", zk->config.digest, (int)strlen(zk->config.digest), on_auth_reply, zk);
    return handle;
}

static size_t count_addresses(const char *addresses)
{
    size_t count = addresses != NULL;

    for (; addresses != NULL && *addresses != '\0'; addresses++)
        count += *addresses == ',';
    return count;
}

/* A resumed session reuses the addresses, so that it does not wait for the resolver. */
static void open_handle(hf__zk *zk)
{
    bool       resumes = zk->resume_id.client_id != 0 && zk->addresses != NULL;
    char      *addresses = resumes ? strdup(zk->addresses) : hf__zk_hosts_resolve(zk->config.hosts);
    zhandle_t *handle = addresses != NULL ? make_handle(zk, addresses) : NULL;

    hf__zk_lock(zk);
    free(zk->addresses);
    zk->addresses = addresses;
    hf__zk_record_disconnect(zk);
    zk->handle = handle;
    zk->generation += handle != NULL;
    zk->address_count = count_addresses(addresses);
    zk->backoff_until_us = 0;
    zk->opening = handle == NULL;
    hf__zk_unlock(zk);
    hf__loop_wake(&zk->timer_loop);
}

/* The handle's outstanding calls complete in here with ZCLOSING. A disconnected handle sends no close-session
 * request, so its session can be resumed. */
static void close_handle(hf__zk *zk)
{
    zhandle_t *handle;
    int        fd;
    bool       resumes, verified;

    hf__zk_lock(zk);
    verified = zk->verified;
    resumes = zk->stale && !zk->expired && !zk->closing;
    handle = hf__zk_io_take_handle(zk, &fd);
    zk->resume_id = resumes && handle != NULL ? *hf__zk_c.zoo_client_id(handle) : (clientid_t){0};
    hf__zk_unlock(zk);
    if (fd >= 0 && !verified) { /* the C client would wait in vain for a reply */
        shutdown(fd, SHUT_RDWR);
        close(fd);
        fd = -1;
    }
    if (handle != NULL)
        hf__zk_c.zookeeper_close(handle);
    if (fd >= 0)
        hf__zk_io_drain(fd, hf__after_ms(hf__now_us(), zk->base.env->server_timeout_ms / 2));
    hf__zk_lock(zk);
    if (!resumes)
        hf__zk_session_ended(zk);
    hf__zk_watches_drop(zk);
    zk->expired = zk->stale = false;
    zk->disconnected_us = 0;
    zk->opening = true;
    hf__zk_unlock(zk);
}

/* While disconnected, resolves the hosts again. The C client keeps its session when it gets new addresses. */
static int64_t refresh_addresses(hf__zk *zk)
{
    char *addresses;
    bool  disconnected;

    hf__zk_lock(zk);
    disconnected = zk->handle != NULL && !zk->connected && !hf__zk_handle_is_retired(zk) && !zk->closing;
    hf__zk_unlock(zk);
    if (!disconnected)
        return HF_NEVER_US;
    addresses = hf__zk_hosts_resolve(zk->config.hosts);
    if (addresses != NULL && strcmp(addresses, zk->addresses) != 0) {
        hf__zk_lock(zk);
        free(zk->addresses);
        zk->addresses = addresses;
        hf__zk_c.zoo_set_servers(zk->handle, addresses);
        zk->address_count = count_addresses(addresses);
        hf__zk_unlock(zk);
    } else {
        free(addresses);
    }
    return hf__after_ms(hf__now_us(), RESOLVE_MS);
}

/* Servers that restarted with older data silently reject, for ever, a handle that has seen a newer zxid. A new
 * handle has seen none, so the servers tell it whether the session still exists. */
static int64_t retire_if_disconnected(hf__zk *zk)
{
    int64_t until_us = hf__after_ms(zk->disconnected_us, zk->session_ms / RECONNECT_DIVISOR);

    if (zk->disconnected_us == 0 || zk->connected)
        return HF_NEVER_US;
    zk->stale = zk->stale || hf__now_us() >= until_us;
    return until_us;
}

static int64_t session_step(void *arg)
{
    hf__zk *zk = arg;
    bool    retired, opening;
    int64_t refresh_us, retire_us;

    hf__zk_lock(zk);
    retire_us = retire_if_disconnected(zk);
    retired = hf__zk_handle_is_retired(zk) && !zk->closing;
    hf__zk_unlock(zk);
    if (retired)
        close_handle(zk);
    hf__zk_lock(zk);
    if (retired && zk->auth_failed) { /* back off */
        zk->auth_failed = false;
        hf__zk_unlock(zk);
        return hf__after_ms(hf__now_us(), AUTH_RETRY_MS);
    }
    opening = zk->opening && !zk->closing;
    hf__zk_unlock(zk);
    if (opening)
        open_handle(zk);
    hf__zk_lock(zk);
    opening = zk->opening && !zk->closing;
    hf__zk_unlock(zk);
    if (opening)
        return hf__after_ms(hf__now_us(), RETRY_MS);
    refresh_us = refresh_addresses(zk);
    return !retired && retire_us < refresh_us ? retire_us : refresh_us;
}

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

static bool has_reply(const hf__zk *zk)
{
    return zk->verified || zk->auth_failed || zk->auth_required;
}

static void await_reply(hf__zk *zk, int64_t until_us)
{
    while (!has_reply(zk) && hf__now_us() < until_us)
        hf__cond_wait_until(&zk->changed, &zk->mutex, until_us);
}

/* Called when half of the timeout has passed without a session. Finds out what listens on the ports. */
static void probe_ports(hf__zk *zk, int64_t until_us)
{
    int64_t min_us = hf__after_ms(hf__now_us(), PROBE_MIN_MS);
    char   *addresses = zk->addresses != NULL ? strdup(zk->addresses) : NULL;
    int     probe;

    if (addresses == NULL)
        return;
    if (until_us < min_us) /* this thread ran late on a busy machine */
        until_us = min_us;
    hf__zk_unlock(zk);
    probe = hf__zk_hosts_probe(addresses, until_us);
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
    if (zk->probe != HF__ZK_PORT_CLOSED)
        return hf__fail(err, HF_EUNREACHABLE, "ZooKeeper at %.150s %s", hosts, hf__zk_timeout_reason(zk));
    return hf__fail(err, HF_EUNREACHABLE, "no ZooKeeper server at %.200s opened a session within %lld ms", hosts,
                    (long long)zk->base.env->server_timeout_ms);
}

/* A server at its connection limit will accept the client later. The store then counts as open, and acquires wait. */
static bool await_open(hf__zk *zk)
{
    int64_t now_us = hf__now_us(), until_us = hf__after_ms(now_us, zk->base.env->server_timeout_ms);
    bool    opened;

    hf__zk_lock(zk);
    await_reply(zk, now_us + (until_us - now_us) / 2);
    if (!has_reply(zk))
        probe_ports(zk, until_us);
    /* A busy server may have been too slow to reject the probe. */
    while (!has_reply(zk) && zk->probe == HF__ZK_PORT_ACCEPTS && hf__ms_until(until_us, hf__now_us()) > PROBE_MIN_MS)
        probe_ports(zk, until_us);
    await_reply(zk, until_us);
    opened = !zk->auth_failed && !zk->auth_required && (zk->verified || zk->probe == HF__ZK_PORT_REJECTS);
    hf__zk_unlock(zk);
    return opened;
}

int hf__zk_session_open(hf__zk *zk, hf_error *err)
{
    int result;

    if (!hf__zk_c_client_load())
        return hf__fail(err, HF_EUNSUPPORTED,
                        "cannot load libzookeeper_st.so.2; on Debian, install the package libzookeeper-st2");
    set_log_level();
    zk->opening = true;
    hf__loop_init(&zk->timer_loop, timer_step, zk);
    hf__loop_init(&zk->session_loop, session_step, zk);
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
    close_handle(zk);
    hf__loop_stop(&zk->timer_loop);
    hf__loop_finish(&zk->session_loop);
    hf__loop_finish(&zk->timer_loop);
}
