/* SPDX-License-Identifier: MIT */
/* See io.h. */
#include "stores/zookeeper/session/io.h"

#include <poll.h>
#include <sys/param.h>

#include <utlist.h>

#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/net/socket.h"
#include "stores/zookeeper/session/events.h"

#define SLICE_US (HF__SOCKET_SLICE_MS * HF_US_PER_MS)
#define STANDBY_US (20 * HF_US_PER_MS) /* how long the timer thread leaves the socket to drivers */
#define PINGS 16                       /* per session timeout, on an idle connection; see session_validity.h */

/* Handles the messages that have arrived, even if the connection has ended behind them. */
static void receive(hf__zk *zk)
{
    hf__zk_connection *connection = zk->connection;
    hf__zk_input       message;
    hf_error           err;
    int                got = hf__zk_connection_receive(connection, &err);

    if (got > 0)
        zk->last_input_us = hf__now_us();
    while (zk->connected && hf__zk_decode_message(&connection->unread, HF__ZK_MESSAGE_MAX, &message))
        hf__zk_on_message(zk, &message);
    if (connection->unread.malformed)
        hf__zk_disconnect(zk, ZMARSHALLINGERROR);
    if (got < 0) {
        hf__zk_trace(zk, "%s", err.text);
        hf__zk_disconnect(zk, ZCONNECTIONLOSS);
    }
}

/* When to give a silent server up. A third of the session is then left to find another. If another is known, the
 * client moves as soon as its requests have timed out. If that one is silent too, although it has just resumed the
 * session, the ensemble is slow and gets more time. A single address may be a proxy that has lost only this
 * connection. It gets a quarter of the session, which is the outage that a holder survives. */
static int64_t give_up_at_us(const hf__zk *zk)
{
    int64_t at_us = hf__after_ms(zk->last_input_us, zk->session_ms - zk->session_ms / 3), failover_us;

    if (zk->sent_calls == NULL)
        return at_us;
    failover_us = hf__after_ms(MAX(zk->last_input_us, zk->pending_since_us),
                               hf__zk_patience_ms(zk->base.env->server_timeout_ms, zk->timeouts));
    if (zk->hosts.count < 2)
        failover_us = MAX(failover_us, hf__after_ms(zk->last_input_us, zk->session_ms / 4));
    return MIN(at_us, failover_us);
}

/* Pings share one xid. So only one is in flight, and its reply is certain to be its own. Another thread may read that
 * reply, so a time is needed even then. */
static int64_t ping_at_us(const hf__zk *zk, int64_t now_us)
{
    return hf__after_ms(zk->ping_sent_us == 0 ? zk->last_output_us : now_us, MAX(zk->session_ms / PINGS, 1));
}

/* Pings an idle connection and drops a silent one. Returns when to call it again. */
static int64_t keep_alive(hf__zk *zk)
{
    int64_t now_us = hf__now_us();

    if (zk->connected && now_us >= give_up_at_us(zk))
        receive(zk); /* this process may have been suspended */
    if (zk->connected && now_us >= give_up_at_us(zk)) {
        zk->failovers++;
        zk->timeouts++;
        hf__zk_disconnect(zk, ZOPERATIONTIMEOUT);
    }
    if (zk->connected && now_us >= ping_at_us(zk, now_us)) {
        zk->ping_sent_us = zk->last_output_us = now_us;
        if (hf__zk_encode_ping(&zk->connection->out))
            hf__zk_connection_flush(zk->connection);
        else
            hf__zk_disconnect(zk, ZCONNECTIONLOSS);
    }
    return zk->connected ? MIN(give_up_at_us(zk), ping_at_us(zk, now_us)) : HF_NEVER_US;
}

/* The connection stays open meanwhile, because hf__zk_io_take_connection() waits while driver_polling is set. */
static void poll_once(hf__zk *zk, int64_t until_us)
{
    hf__zk_connection *connection = zk->connection;
    short              ready = hf__zk_connection_events(connection);

    hf__zk_unlock(zk);
    ready = hf__socket_wait(connection->stream.fd, ready, until_us);
    hf__zk_lock(zk);
    if (zk->connected && (ready & POLLOUT) != 0)
        hf__zk_connection_flush(connection);
    if (zk->connected && (ready & ~POLLOUT) != 0)
        receive(zk);
}

static void take_turn(hf__zk *zk, const hf__zk_driver *driver, int64_t until_us)
{
    int64_t next_us;

    zk->driver_polling = zk->driver_polled = true;
    next_us = keep_alive(zk);
    if (zk->connected && !driver->finished)
        poll_once(zk, MIN(next_us, until_us));
    zk->driver_polling = false;
    if (!zk->connected)
        pthread_cond_broadcast(&zk->changed);
}

static void wait_for_poller(hf__zk *zk, hf__zk_driver *driver, int64_t until_us)
{
    int64_t slice_us = hf__now_us() + SLICE_US;

    if (!driver->has_waited)
        hf__cond_init(&driver->wake);
    driver->has_waited = true;
    DL_APPEND(zk->waiting_drivers, driver);
    hf__zk_unlock(zk); /* another thread may be waiting for a deferred completion */
    hf__zk_lock(zk);
    if (!driver->finished && (zk->driver_polling || !zk->connected))
        hf__cond_wait_until(&driver->wake, &zk->mutex, MIN(until_us, slice_us));
    DL_DELETE(zk->waiting_drivers, driver);
}

/* A leaving driver hands the I/O to the next driver, or to the timer thread. */
static void pass_io_on(hf__zk *zk)
{
    if (zk->driver_polling || !zk->connected)
        return;
    if (zk->waiting_drivers != NULL)
        pthread_cond_signal(&zk->waiting_drivers->wake);
    else if (!zk->timer_polling && (zk->ops != NULL || zk->watches != NULL))
        hf__loop_wake(&zk->timer_loop);
}

void hf__zk_io_drive(hf__zk *zk, hf__zk_driver *driver, int64_t until_us)
{
    zk->driver_count++;
    while (!driver->finished && hf__now_us() < until_us) {
        if (zk->driver_polling || !zk->connected)
            wait_for_poller(zk, driver, until_us);
        else
            take_turn(zk, driver, until_us);
    }
    pass_io_on(zk);
    if (driver->has_waited)
        pthread_cond_destroy(&driver->wake);
    driver->has_waited = false;
    if (--zk->driver_count == 0 && zk->closing)
        pthread_cond_broadcast(&zk->changed);
}

/* Leaves the socket alone while the only expected input is replies that drivers read themselves. */
int64_t hf__zk_io_background_step(hf__zk *zk)
{
    bool    driver_polled = zk->driver_polled;
    int64_t next_us;

    zk->driver_polled = zk->timer_polling = false;
    zk->timer_loop.fd = -1;
    if (!zk->connected)
        return HF_NEVER_US;
    if (zk->driver_polling || (driver_polled && zk->ops == NULL && zk->watches == NULL))
        return hf__now_us() + STANDBY_US;
    zk->timer_polling = true; /* operations begun by replies need not wake this thread */
    hf__zk_connection_flush(zk->connection);
    receive(zk);
    next_us = keep_alive(zk);
    zk->timer_polling = zk->connected;
    if (zk->connected) {
        zk->timer_loop.fd = zk->connection->stream.fd;
        zk->timer_loop.events = hf__zk_connection_events(zk->connection);
    }
    return next_us;
}

hf__zk_connection *hf__zk_io_take_connection(hf__zk *zk)
{
    hf__zk_connection *connection = zk->connection;

    zk->connection = NULL;
    zk->connected = false;
    while (zk->driver_polling)
        hf__cond_wait_until(&zk->changed, &zk->mutex, hf__now_us() + SLICE_US);
    return connection;
}

void hf__zk_io_await_drivers(hf__zk *zk)
{
    while (zk->driver_count > 0)
        hf__cond_wait_until(&zk->changed, &zk->mutex, hf__now_us() + SLICE_US);
}
