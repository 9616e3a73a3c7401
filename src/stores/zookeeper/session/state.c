/* SPDX-License-Identifier: MIT */
/* See state.h. */
#include "stores/zookeeper/session/state.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/zookeeper/net/probe.h"

#define DOUBLINGS_MAX 5
#define FAR_DIVISOR 20

void hf__zk_lock(hf__zk *zk)
{
    pthread_mutex_lock(&zk->mutex);
}

static void deliver(const hf_store_env *env, const hf__zk_completion *completion)
{
    if (completion->request != NULL)
        completion->request->done(completion->request);
    else if (completion->notify_all)
        env->post(env->core, NULL, 0);
    else
        env->post_claim(env->core, &completion->claim);
}

void hf__zk_unlock(hf__zk *zk)
{
    const hf_store_env *env = zk->base.env;
    hf__zk_completion  *completion = zk->deferred_completions;

    zk->deferred_completions = NULL;
    zk->deferred_tail = &zk->deferred_completions;
    pthread_mutex_unlock(&zk->mutex);
    while (completion != NULL) {
        hf__zk_completion *next = completion->next;
        deliver(env, completion);
        free(completion);
        completion = next;
    }
}

void hf__zk_defer(hf__zk *zk, hf__zk_completion *completion)
{
    completion->next = NULL;
    *zk->deferred_tail = completion;
    zk->deferred_tail = &completion->next;
}

/* When out of memory the notification is dropped. The core still retries after again_ms. */
void hf__zk_notify(hf__zk *zk, const hf_id *claim)
{
    hf__zk_completion *completion = calloc(1, sizeof *completion);

    if (completion == NULL)
        return;
    completion->notify_all = claim == NULL;
    if (claim != NULL)
        completion->claim = *claim;
    hf__zk_defer(zk, completion);
}

void hf__zk_driver_finish(hf__zk_driver *driver)
{
    driver->finished = true;
    if (driver->has_waited)
        pthread_cond_signal(&driver->wake);
}

/* A thread that is already polling does not wait for room in the socket. */
void hf__zk_send(hf__zk *zk, int64_t now_us, bool has_driver)
{
    bool is_stuck;

    if (!zk->connected)
        return;
    zk->last_output_us = now_us;
    hf__zk_connection_flush(zk->connection);
    is_stuck = (hf__zk_connection_events(zk->connection) & POLLOUT) != 0;
    if (!has_driver && !zk->driver_polling && (!zk->timer_polling || is_stuck))
        hf__loop_wake(&zk->timer_loop);
}

void hf__zk_disconnect(hf__zk *zk, int rc)
{
    if (!zk->connected)
        return;
    hf__zk_trace(zk, "leaving %s: %s", zk->connection->stream.address, hf__zk_rc_text(rc));
    zk->connected = false;
    zk->broken_rc = rc;
    hf__zk_connection_shut_down(zk->connection);
    hf__loop_wake(&zk->session_loop);
}

bool hf__zk_is_far(const hf__zk *zk)
{
    return zk->round_trip_us > zk->base.env->server_timeout_ms * HF_US_PER_MS / FAR_DIVISOR;
}

int64_t hf__zk_patience_ms(int64_t ms, size_t waits)
{
    return ms << MIN(waits, DOUBLINGS_MAX);
}

/* The text continues "ZooKeeper at HOSTS". */
static const char *reason_of_silence(const hf__zk *zk)
{
    if (zk->verified || zk->probe == HF__ZK_PORT_CLOSED)
        return "did not answer in time";
    if (zk->probe == HF__ZK_PORT_REJECTS)
        return "closes each new connection: this client's address has reached the server's maxClientCnxns";
    if (zk->probe == HF__ZK_PORT_GREETS)
        return "was not found: the port sends a greeting, so it belongs to another service";
    if (zk->config.tls.on)
        return "accepts connections but opens no session: the ensemble has no majority, the port is not its "
               "secureClientPort, or it requires a client certificate (cert=, key=)";
    return "accepts connections but opens no session: the ensemble has no majority, the port requires TLS (tls=yes), "
           "or it belongs to another service";
}

int hf__zk_fail_unanswered(const hf__zk *zk, hf_error *err)
{
    if (zk->refusal.status != HF_OK)
        return hf__fail(err, HF_EUNREACHABLE, "no connection to ZooKeeper: %s", zk->refusal.text);
    return hf__fail(err, HF_EUNREACHABLE, "ZooKeeper at %.150s %s", zk->config.hosts, reason_of_silence(zk));
}

void hf__zk_trace(const hf__zk *zk, const char *format, ...)
{
    char    line[400];
    va_list args;

    if (!zk->is_traced)
        return;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    fprintf(stderr, "zookeeper client: %s\n", line);
}
