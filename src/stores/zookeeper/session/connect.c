/* SPDX-License-Identifier: MIT */
/* See connect.h. */
#include "stores/zookeeper/session/connect.h"

#include <inttypes.h>
#include <poll.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "stores/net/dialer.h"
#include "stores/zookeeper/session/events.h"
#include "stores/zookeeper/session/expiry.h"
#include "stores/zookeeper/session/io.h"
#include "stores/zookeeper/session/session_validity.h"

#define LOOKUP_CHECK_MS 100 /* between looks at the resolver, while it is needed */
#define CONNECT_MIN_MS 500  /* for TCP's handshake */
#define DIAL_MIN_MS 1000    /* for the handshakes, however short the session is */
#define PAUSE_MIN_MS 10     /* after a round of all servers. It doubles, up to a part of the session timeout */
#define PAUSE_MAX_MS 1000
#define PAUSE_DIVISOR 60

static int64_t session_ms_of(const hf__zk *zk)
{
    return zk->session_ms > 0 ? zk->session_ms : zk->config.session_ms;
}

/* Calls that fail here can leave claims of an ended session behind, so these are reset once more. */
static void close_broken(hf__zk *zk)
{
    hf__zk_connection_free(hf__zk_io_take_connection(zk));
    zk->disconnected_us = hf__now_us();
    hf__zk_on_closed(zk, zk->broken_rc);
    if (zk->key.id == 0)
        hf__zk_session_ended(zk);
}

/* Servers that restarted with older data silently reject, for ever, a client that has seen a newer zxid. So after a
 * third of the session timeout the client forgets its zxid, and the servers tell it whether the session exists. */
static void forget_zxid_if_due(hf__zk *zk)
{
    if (zk->disconnected_us == 0 ||
        (zk->key.id != 0 && hf__now_us() < hf__after_ms(zk->disconnected_us, zk->session_ms / 3)))
        return;
    zk->last_zxid = 0;
    zk->generation++;
}

/* A silent server must leave time for another try within the session. */
static int64_t dial_patience_ms(const hf__zk *zk)
{
    int64_t min_ms = zk->key.id != 0 ? DIAL_MIN_MS : MAX(zk->base.env->server_timeout_ms, DIAL_MIN_MS);
    int64_t third_ms = MAX(session_ms_of(zk) / 3, min_ms);
    int64_t first_ms = zk->hosts.count > 1 ? zk->base.env->server_timeout_ms : third_ms;

    return MIN(hf__zk_patience_ms(first_ms, zk->failovers / zk->hosts.count), 2 * third_ms);
}

/* The pause counts from the start of a round, so a connection that has worked for a while is replaced at once. */
static void count_dials(hf__zk *zk, size_t count, int64_t start_us)
{
    int64_t max_ms = MIN(MAX(session_ms_of(zk) / PAUSE_DIVISOR, PAUSE_MIN_MS), PAUSE_MAX_MS);
    size_t  rounds = zk->dials / zk->hosts.count;
    int64_t pause_ms = (int64_t)PAUSE_MIN_MS << MIN(rounds, 8);

    zk->dials += (unsigned)count;
    if (zk->dials / zk->hosts.count > rounds)
        zk->backoff_until_us = hf__after_ms(start_us, MIN(pause_ms, max_ms));
}

static void on_dial_failed(hf__zk *zk, const hf__dial *dial)
{
    hf__zk_trace(zk, "%s", dial->err.text);
    zk->failovers += dial->has_timed_out;
    if (dial->err.status != HF_EREFUSED && dial->err.status != HF_EINVALID) {
        zk->refused_dials = 0;
        return;
    }
    zk->refusal = dial->err;
    zk->refused_dials++;
    pthread_cond_broadcast(&zk->changed);
}

static bool has_session(const hf__zk *zk, const hf__zk_handshake *reply)
{
    return reply->session_ms > 0 && reply->key.id != 0 && (zk->key.id == 0 || zk->key.id == reply->key.id);
}

/* Each waiter repeats its attempt after a reconnect, which sets its watch again. */
static void use_connection(hf__zk *zk, hf__zk_connection *connection, const hf__zk_handshake *reply, int64_t start_us)
{
    bool is_reconnect = zk->session != 0;

    hf__zk_trace(zk, "connected to %s, session 0x%" PRIx64, connection->stream.address, (uint64_t)reply->key.id);
    zk->key = reply->key;
    zk->session = reply->key.id;
    zk->session_ms = reply->session_ms;
    zk->connection = connection;
    zk->connected = true;
    zk->disconnected_us = zk->ping_sent_us = 0;
    zk->last_input_us = zk->last_output_us = hf__now_us();
    zk->refusal.status = HF_OK;
    zk->refused_dials = 0;
    hf__zk_record_connect(zk, start_us);
    if (zk->closing)
        return;
    hf__zk_on_connected(zk);
    if (is_reconnect)
        hf__zk_notify(zk, NULL);
    hf__loop_wake(&zk->timer_loop);
}

/* The winner's address goes to the end, so the next round tries it last. */
static void on_round_won(hf__zk *zk, hf__dialer *dialer, const hf__zk_handshake *reply)
{
    hf__zk_connection *connection = (hf__zk_connection *)hf__dialer_take(dialer);

    for (size_t i = 0; i <= dialer->winner->turn; i++)
        hf__zk_hosts_rotate(&zk->hosts);
    if (has_session(zk, reply)) {
        use_connection(zk, connection, reply, dialer->winner->handshake_us);
        return;
    }
    hf__zk_trace(zk, "%s says that the session has expired", connection->stream.address);
    hf__zk_connection_free(connection);
    hf__zk_session_expire(zk);
}

/* A server that resumes a session takes it from all others, so only one is asked at a time. TCP repeats its first
 * packet ever more slowly, so a new round finds a mended network sooner than a patient dial. */
static hf__dial_plan plan_round(const hf__zk *zk, hf__zk_handshake *handshake)
{
    int64_t timeout_ms = zk->base.env->server_timeout_ms, patience_ms = dial_patience_ms(zk);

    return (hf__dial_plan){.protocol = &hf__zk_protocol,
                           .arg = handshake,
                           .kind = "ZooKeeper at",
                           .tls = &zk->config.tls,
                           .addresses = zk->hosts.addresses,
                           .count = zk->hosts.count,
                           .timeout_us = hf__after_ms(0, timeout_ms),
                           .one_at_a_time = zk->key.id != 0,
                           .connect_ms = MIN(MAX(timeout_ms, CONNECT_MIN_MS), patience_ms),
                           .reply_ms = patience_ms,
                           .ack_ms = timeout_ms,
                           .deadline_us = HF_NEVER_US};
}

/* Blocks, and does not hold the mutex. Each new step towards a session gives hf_open() more time. */
static void run_dialer(hf__zk *zk, hf__dialer *dialer)
{
    for (;;) {
        int result = hf__dialer_advance(dialer, nullptr);
        if (dialer->furthest > MAX(zk->furthest, HF__DIAL_CONNECTING)) {
            zk->furthest = dialer->furthest;
            atomic_store(&zk->furthest_us, hf__now_us());
        }
        if (result != 0 || atomic_load(&zk->session_loop.stop))
            return;
        hf__dialer_wait(dialer, -1);
    }
}

/* Tries each address once, and releases the mutex meanwhile. Only this thread changes the addresses. */
static void dial_round(hf__zk *zk)
{
    int64_t          start_us = hf__now_us();
    hf__zk_handshake handshake = {.key = zk->key, .session_ms = zk->config.session_ms, .last_zxid = zk->last_zxid};
    hf__dial_plan    plan = plan_round(zk, &handshake);
    hf__dialer       dialer;
    size_t           begun = 0;

    hf__dialer_start(&dialer, &plan);
    hf__zk_unlock(zk);
    run_dialer(zk, &dialer);
    hf__zk_lock(zk);
    for (const hf__dial *dial = dialer.dials; dial != nullptr; dial = dial->next) {
        begun += dial->state != HF__DIAL_QUEUED;
        if (dial->state == HF__DIAL_FAILED)
            on_dial_failed(zk, dial);
    }
    count_dials(zk, dialer.winner != nullptr ? begun : plan.count, start_us);
    if (dialer.winner != nullptr)
        on_round_won(zk, &dialer, &handshake);
    hf__dialer_finish(&dialer);
}

/* The first connection waits a little for all names, so that the quickest of them does not get every client. Later
 * connections use the known addresses. */
static bool awaits_names(const hf__zk *zk, bool is_resolving)
{
    int64_t until_us = hf__after_ms(zk->hosts.refreshed_us, zk->base.env->server_timeout_ms / 4);

    return zk->hosts.count == 0 || (is_resolving && zk->session == 0 && zk->dials == 0 && hf__now_us() < until_us);
}

static int64_t step(hf__zk *zk)
{
    if (!zk->connected && zk->connection != NULL)
        close_broken(zk);
    if (!zk->connected)
        hf__zk_hosts_refresh(&zk->hosts);
    zk->session_loop.fd = hf__zk_hosts_collect(&zk->hosts);
    zk->session_loop.events = POLLIN;
    if (zk->connected || zk->closing)
        return HF_NEVER_US;
    if (awaits_names(zk, zk->session_loop.fd >= 0))
        return hf__after_ms(hf__now_us(), LOOKUP_CHECK_MS);
    if (hf__now_us() >= zk->backoff_until_us) {
        forget_zxid_if_due(zk);
        dial_round(zk);
    }
    return zk->connected ? HF_NEVER_US : MAX(zk->backoff_until_us, 1);
}

int64_t hf__zk_connect_step(void *arg)
{
    hf__zk *zk = arg;
    int64_t next_us;

    hf__zk_lock(zk);
    next_us = step(zk);
    hf__zk_unlock(zk);
    return next_us;
}

/* The server removes the session's nodes, and then closes the connection. */
void hf__zk_connect_end(hf__zk *zk)
{
    hf__zk_connection *connection;
    bool               says_so;

    hf__zk_lock(zk);
    says_so = zk->connected && hf__zk_encode_close(&zk->connection->out, hf__zk_next_xid(zk));
    connection = hf__zk_io_take_connection(zk);
    hf__zk_unlock(zk);
    if (says_so)
        hf__zk_connection_drain(connection, hf__after_ms(hf__now_us(), zk->base.env->server_timeout_ms / 2));
    if (connection != NULL)
        hf__zk_connection_free(connection);
    hf__zk_lock(zk);
    hf__zk_on_closed(zk, ZCLOSING);
    hf__zk_session_ended(zk);
    hf__zk_unlock(zk);
}
