/* SPDX-License-Identifier: MIT */
/* See session.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/thread.h"
#include "stores/zookeeper/hosts.h"
#include "stores/zookeeper/io.h"

#define REFUSED_MS 2000     /* after the servers rejected the credentials */
#define RETRY_MS 200        /* between tries to create a handle, as when no host resolves */
#define RESOLVE_MS 5000     /* between name lookups while disconnected */
#define LOOK_MS 500         /* minimum time for probing the ports */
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

static void quiet(void)
{
    hf__zk_c.zoo_set_debug_level(is_traced() ? ZOO_LOG_LEVEL_INFO : (ZooLogLevel)0);
}

/* The server rejects credentials either here or by a session event. */
static void authenticated(int rc, const void *data)
{
    hf__zk *zk = (hf__zk *)(uintptr_t)data;

    if (rc != ZAUTHFAILED)
        return;
    hf__zk_enter(zk);
    zk->refused = true;
    pthread_cond_broadcast(&zk->moved);
    hf__zk_leave(zk);
}

/* The handle connects only when a thread does its I/O. */
static zhandle_t *make_handle(hf__zk *zk, const char *addresses)
{
    const clientid_t *session = zk->identity.client_id != 0 ? &zk->identity : NULL;
    zhandle_t *handle = hf__zk_c.zookeeper_init2(addresses, hf__zk_session_event, zk->config.session_ms, session, zk,
                                                 ZOO_NO_LOG_CLIENTENV, log_line);

    if (handle == NULL)
        return NULL;
    hf__zk_c.zoo_set_servers_resolution_delay(handle, -1);
    if (zk->config.digest != NULL)
        hf__zk_c.zoo_add_auth(handle, "digest", zk->config.digest, (int)strlen(zk->config.digest), authenticated, zk);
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
    bool       goes_on = zk->identity.client_id != 0 && zk->addresses != NULL;
    char      *addresses = goes_on ? strdup(zk->addresses) : hf__zk_hosts_resolve(zk->config.hosts);
    zhandle_t *handle = addresses != NULL ? make_handle(zk, addresses) : NULL;

    hf__zk_lock(zk);
    free(zk->addresses);
    zk->addresses = addresses;
    hf__zk_record_disconnect(zk);
    zk->handle = handle;
    zk->handles += handle != NULL;
    zk->address_count = count_addresses(addresses);
    zk->backoff_until_us = 0;
    zk->opening = handle == NULL;
    hf__zk_unlock(zk);
    hf__loop_wake(&zk->clock);
}

bool hf__zk_is_done_with(const hf__zk *zk)
{
    return zk->expired || zk->stale;
}

/* The handle's outstanding calls complete in here with ZCLOSING. A disconnected handle sends no close-session
 * request, so its session can be resumed. */
static void close_handle(hf__zk *zk)
{
    zhandle_t *handle;
    int        fd;
    bool       goes_on, answered;

    hf__zk_lock(zk);
    answered = zk->answered;
    goes_on = zk->stale && !zk->expired && !zk->closing;
    handle = hf__zk_io_take_handle(zk, &fd);
    zk->identity = goes_on && handle != NULL ? *hf__zk_c.zoo_client_id(handle) : (clientid_t){0};
    hf__zk_unlock(zk);
    if (fd >= 0 && !answered) { /* the C client would wait in vain for a reply */
        shutdown(fd, SHUT_RDWR);
        close(fd);
        fd = -1;
    }
    if (handle != NULL)
        hf__zk_c.zookeeper_close(handle);
    if (fd >= 0)
        hf__zk_io_drain(fd, hf__after_ms(hf__now_us(), zk->base.env->server_timeout_ms / 2));
    hf__zk_lock(zk);
    if (!goes_on)
        hf__zk_session_ended(zk);
    hf__zk_watches_drop(zk);
    zk->expired = zk->stale = false;
    zk->disconnected_us = 0;
    zk->opening = true;
    hf__zk_unlock(zk);
}

/* While disconnected, resolves the hosts again. The C client keeps its session when it gets new addresses. */
static int64_t look_for_servers(hf__zk *zk)
{
    char *addresses;
    bool  disconnected;

    hf__zk_lock(zk);
    disconnected = zk->handle != NULL && !zk->connected && !hf__zk_is_done_with(zk) && !zk->closing;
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
static int64_t give_up_handle(hf__zk *zk)
{
    int64_t until_us = hf__after_ms(zk->disconnected_us, zk->session_ms / RECONNECT_DIVISOR);

    if (zk->disconnected_us == 0 || zk->connected)
        return HF_NEVER_US;
    zk->stale = zk->stale || hf__now_us() >= until_us;
    return until_us;
}

static int64_t link_step(void *arg)
{
    hf__zk *zk = arg;
    bool    done_with, opening;
    int64_t look_us, give_up_us;

    hf__zk_lock(zk);
    give_up_us = give_up_handle(zk);
    done_with = hf__zk_is_done_with(zk) && !zk->closing;
    hf__zk_unlock(zk);
    if (done_with)
        close_handle(zk);
    hf__zk_lock(zk);
    if (done_with && zk->refused) { /* back off */
        zk->refused = false;
        hf__zk_unlock(zk);
        return hf__after_ms(hf__now_us(), REFUSED_MS);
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
    look_us = look_for_servers(zk);
    return !done_with && give_up_us < look_us ? give_up_us : look_us;
}

/* The timer thread: times operations out, cleans up expired claims, and does the I/O that has no driver. */
static int64_t clock_step(void *arg)
{
    hf__zk    *zk = arg;
    hf__timer *top;
    int64_t    next_us, now_us;

    hf__zk_lock(zk);
    zk->clock_us = 0;
    now_us = hf__now_us();
    while ((top = hf__heap_top(&zk->deadlines)) != NULL && top->at_us <= now_us)
        hf__zk_op_expire((hf__zk_op *)((char *)top - offsetof(hf__zk_op, deadline)));
    while ((top = hf__heap_top(&zk->leases)) != NULL && top->at_us <= now_us) {
        hf__zk_claim *claim = (hf__zk_claim *)((char *)top - offsetof(hf__zk_claim, lease));
        if (hf__zk_claim_is_over(zk, claim, now_us))
            hf__zk_cleanup(zk, claim);
    }
    next_us = hf__zk_io_background_step(zk);
    if ((top = hf__heap_top(&zk->deadlines)) != NULL && top->at_us < next_us)
        next_us = top->at_us;
    if ((top = hf__heap_top(&zk->leases)) != NULL && top->at_us < next_us)
        next_us = top->at_us;
    zk->clock_us = next_us;
    hf__zk_unlock(zk);
    return next_us;
}

static void await_answer(hf__zk *zk, int64_t until_us)
{
    while (!zk->answered && !zk->refused && !zk->barred && hf__now_us() < until_us)
        hf__cond_wait_until(&zk->moved, &zk->mutex, until_us);
}

/* Called when half of the timeout has passed without a session. Finds out what listens on the ports. */
static void look_who_listens(hf__zk *zk, int64_t until_us)
{
    int64_t least_us = hf__after_ms(hf__now_us(), LOOK_MS);
    char   *addresses = zk->addresses != NULL ? strdup(zk->addresses) : NULL;
    int     listener;

    if (addresses == NULL)
        return;
    if (until_us < least_us) /* this thread ran late on a busy machine */
        until_us = least_us;
    hf__zk_unlock(zk);
    listener = hf__zk_hosts_try(addresses, until_us);
    hf__zk_lock(zk);
    zk->listener = listener;
    free(addresses);
}

const char *hf__zk_silence(const hf__zk *zk)
{
    if (zk->answered || zk->listener == HF__ZK_NOBODY)
        return "did not answer in time";
    if (zk->listener == HF__ZK_CROWDED)
        return "closes each new connection: it has as many from this address as its maxClientCnxns allows";
    if (zk->listener == HF__ZK_TALKER)
        return "is not there: what listens there speaks first, as another service does";
    return "takes connections, but gives no session: either the ensemble has no majority, or the port wants TLS, which "
           "this client does not have, or it is another service's";
}

static int open_failure(const hf__zk *zk, hf_error *err)
{
    const char *hosts = zk->config.hosts;

    if (zk->refused)
        return hf__fail(err, HF_EREFUSED, "ZooKeeper at %.200s refused the user and password of the URL", hosts);
    if (zk->barred)
        return hf__fail(err, HF_EREFUSED, HF__ZK_BARRED, hosts);
    if (zk->listener != HF__ZK_NOBODY)
        return hf__fail(err, HF_EUNREACHABLE, "ZooKeeper at %.150s %s", hosts, hf__zk_silence(zk));
    return hf__fail(err, HF_EUNREACHABLE, "no ZooKeeper server at %.200s gave a session within %lld ms", hosts,
                    (long long)zk->base.env->server_timeout_ms);
}

/* A server at its connection limit will accept the client later. The store then counts as open, and acquires wait. */
static bool is_opened(hf__zk *zk)
{
    int64_t now_us = hf__now_us(), until_us = hf__after_ms(now_us, zk->base.env->server_timeout_ms);
    bool    opened;

    hf__zk_lock(zk);
    await_answer(zk, now_us + (until_us - now_us) / 2);
    if (!zk->answered && !zk->refused && !zk->barred)
        look_who_listens(zk, until_us);
    await_answer(zk, until_us);
    opened = !zk->refused && !zk->barred && (zk->answered || zk->listener == HF__ZK_CROWDED);
    hf__zk_unlock(zk);
    return opened;
}

int hf__zk_link_open(hf__zk *zk, hf_error *err)
{
    int result;

    if (!hf__zk_clib_load())
        return hf__fail(err, HF_EUNSUPPORTED,
                        "the library libzookeeper_st.so.2 is not there; Debian has it in the package "
                        "libzookeeper-st2");
    quiet();
    zk->opening = true;
    hf__loop_init(&zk->clock, clock_step, zk);
    hf__loop_init(&zk->link, link_step, zk);
    if ((result = hf__loop_start(&zk->clock, "hf-zk-clock")) != 0 ||
        (result = hf__loop_start(&zk->link, "hf-zk-link")) != 0) {
        hf__zk_link_close(zk);
        return hf__fail_sys(err, HF_EEXHAUSTED, result, "cannot start a thread of the store");
    }
    if (is_opened(zk))
        return HF_OK;
    hf__zk_lock(zk);
    result = open_failure(zk, err);
    hf__zk_unlock(zk);
    hf__zk_link_close(zk);
    return result;
}

void hf__zk_link_close(hf__zk *zk)
{
    hf__zk_lock(zk);
    zk->closing = true;
    hf__zk_unlock(zk);
    hf__loop_stop(&zk->link);
    close_handle(zk);
    hf__loop_stop(&zk->clock);
    hf__loop_finish(&zk->link);
    hf__loop_finish(&zk->clock);
}
