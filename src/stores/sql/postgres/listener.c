/* SPDX-License-Identifier: MIT */
/* See listener.h. */
#include "stores/sql/postgres/listener.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/id.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/sql/postgres/dialect.h"
#include "stores/sql/server/client/opening.h"
#include "stores/sql/server/client/round_trip.h"

#define CHANNEL_SIZE 64
#define RETRY_MS 1000
#define UNSUPPORTED_RETRY_MS 60000
#define TRIES 4

/* A connection of the pool. */
typedef struct shared_conn {
    hf__pg_conn      conn;
    hf__pg_listener *listener; /* set once the connection listens; it belongs to the thread that took it */
} shared_conn;

static void set_ready(hf__pg_listener *listener, bool ready, const char *reason)
{
    pthread_mutex_lock(&listener->db->waiters.mutex);
    listener->ready = ready;
    snprintf(listener->reason, sizeof listener->reason, "%.190s", reason);
    pthread_mutex_unlock(&listener->db->waiters.mutex);
}

/* Returns false if the thread must stop. */
static bool pause_ms(const hf__pg_listener *listener, int64_t ms)
{
    struct pollfd fd = {.fd = listener->stopped.fd, .events = POLLIN};

    return poll(&fd, 1, (int)ms) == 0;
}

/* Waits for input and consumes it. Returns false on a lost connection, a stop request or a timeout. */
static bool consume_input(const hf__pg_listener *listener, hf__pg_conn *conn, int ms)
{
    struct pollfd fds[2] = {{.fd = PQsocket(conn->pg), .events = POLLIN},
                            {.fd = listener->stopped.fd, .events = POLLIN}};

    if (poll(fds, 2, ms) <= 0 || fds[1].revents != 0)
        return false;
    return PQconsumeInput(conn->pg) == 1 && PQstatus(conn->pg) == CONNECTION_OK;
}

/* The client's own channel. A releaser sends the ids of the claims that it unblocks there. */
static void channel_of(const hf__db *db, char channel[CHANNEL_SIZE])
{
    char hex[HF_ID_HEX];

    hf__id_hex(&db->base.env->client, hex);
    snprintf(channel, CHANNEL_SIZE, "holdfast_%s", hex);
}

/* Wakes the waiters whose ids have arrived. Returns true if this client's probe has arrived. Other channels are
 * ignored, because a pooler's session may still listen on those of other clients. */
static bool deliver(const hf__pg_listener *listener, hf__pg_conn *conn)
{
    char                channel[CHANNEL_SIZE];
    const hf_store_env *env = listener->db->base.env;
    bool                probe = false;
    PGnotify           *notification;
    hf_id               id;

    channel_of(listener->db, channel);
    while ((notification = PQnotifies(conn->pg)) != NULL) {
        bool own_channel = strcmp(notification->relname, channel) == 0;
        if (own_channel && hf__id_parse(&id, notification->extra))
            env->post_claim(env->core, &id);
        else
            probe = probe || own_channel;
        PQfreemem(notification);
    }
    return probe;
}

/* ---- Sharing the connection -------------------------------------------------------------------------------------- */

enum { HAS_INPUT, HAS_ENDED }; /* the tags of listener->idle */

/* Gives the calling thread the listening connection. `listener` is NULL for any other connection. */
static void lock_conn(hf__pg_listener *listener)
{
    if (listener == NULL)
        return;
    pthread_mutex_lock(&listener->conn_mutex);
    if (listener->conn != NULL)
        hf__poll_set_remove(listener->idle, PQsocket(listener->conn->pg));
}

/* Delivers the notifications that were read, and watches the socket again. False: the connection has ended. */
static bool resume_listening(const hf__pg_listener *listener, hf__pg_conn *conn)
{
    if (PQstatus(conn->pg) != CONNECTION_OK)
        return false;
    deliver(listener, conn);
    return hf__poll_set_add(listener->idle, PQsocket(conn->pg), true, HAS_INPUT);
}

static void unlock_conn(hf__pg_listener *listener)
{
    if (listener == NULL)
        return;
    if (listener->conn != NULL && !resume_listening(listener, listener->conn)) {
        listener->conn = NULL;
        hf__wakeup_set(&listener->lost);
    }
    pthread_mutex_unlock(&listener->conn_mutex);
}

static int shared_exchange(void *arg, const char *text, size_t len, int64_t deadline_us, hf__reply *reply,
                           hf_error *err)
{
    shared_conn *shared = arg;

    lock_conn(shared->listener);
    int status = hf__pg_exchange(&shared->conn, text, len, deadline_us, reply, err);
    unlock_conn(shared->listener);
    return status;
}

static bool shared_ended(void *arg, int64_t deadline_us)
{
    shared_conn *shared = arg;

    lock_conn(shared->listener);
    bool ended = hf__pg_ended(&shared->conn, deadline_us);
    unlock_conn(shared->listener);
    return ended;
}

static void shared_cancel_by(void *arg, int stop_fd)
{
    ((shared_conn *)arg)->conn.stop_fd = stop_fd;
}

static void shared_close(void *arg)
{
    shared_conn *shared = arg;

    lock_conn(shared->listener);
    hf__pg_close(&shared->conn);
    unlock_conn(shared->listener);
}

const hf__driver hf__postgres_driver = {
    .name = "PostgreSQL",
    .size = sizeof(shared_conn),
    .dialect = &hf__postgres_dialect,
    .connect = hf__pg_connect,
    .cancel_by = shared_cancel_by,
    .close = shared_close,
    .ended = shared_ended,
    .exchange = shared_exchange,
    .read_only_query = hf__pg_read_only_query,
};

/* ---- Listening --------------------------------------------------------------------------------------------------- */

static int execute(const hf__db *db, hf__pg_conn *conn, const char *sql, hf_error *err)
{
    hf__reply reply = {.row = NULL};

    return hf__pg_exchange(conn, sql, strlen(sql), hf__db_deadline(db), &reply, err);
}

/* Whether a pooler shares or switches the sessions of the two connections. LISTEN would then receive nothing, and
 * would stay active for the session's next user. */
static bool sessions_change(const hf__db *db, hf__pg_conn *a, hf__pg_conn *b)
{
    int64_t first = a->pooled ? hf__pg_session(a, hf__db_deadline(db), NULL) : 0;

    for (int i = 0; a->pooled && i < TRIES; i++) {
        int64_t other = first != 0 ? hf__pg_session(b, hf__db_deadline(db), NULL) : 0;
        if (other == 0 || other == first || hf__pg_session(a, hf__db_deadline(db), NULL) != first)
            return true;
    }
    return false;
}

/* Listens on `conn`, and sends a probe over `other`. If they are the same, that takes one round trip. */
static int listen_and_probe(const hf__db *db, hf__pg_conn *conn, hf__pg_conn *other, hf_error *err)
{
    char channel[CHANNEL_SIZE], sql[2 * CHANNEL_SIZE + 64], *probe;
    int  status;

    channel_of(db, channel);
    snprintf(sql, sizeof sql, "LISTEN %s;SELECT pg_notify('%s','probe')", channel, channel);
    if (conn == other)
        return execute(db, conn, sql, err);
    probe = strchr(sql, ';');
    *probe++ = '\0';
    status = execute(db, conn, sql, err);
    return status == HF_OK ? execute(db, other, probe, err) : status;
}

/* Listens on `conn`, and waits for a probe that it sends over `other`. */
static int try_channel(const hf__pg_listener *listener, hf__pg_conn *conn, hf__pg_conn *other, hf_error *err)
{
    bool arrived = false;
    int  status =
        sessions_change(listener->db, conn, other) ? HF_EUNSUPPORTED : listen_and_probe(listener->db, conn, other, err);
    int64_t until_us = hf__db_deadline(listener->db);

    while (status == HF_OK && !(arrived = deliver(listener, conn)))
        if (!consume_input(listener, conn, (int)hf__ms_until(until_us, hf__now_us())))
            break;
    if (status == HF_EUNSUPPORTED || (status == HF_OK && !arrived))
        status = hf__fail(err, HF_EUNSUPPORTED, "notifications do not arrive here (is there a connection pooler?)");
    return status;
}

static int open_own(const hf__pg_listener *listener, hf__pg_conn *conn, hf_error *err)
{
    hf__patience patience =
        hf__patience_start(listener->db->base.env->server_timeout_ms, HF_NEVER_US, listener->stopped.fd);

    return hf__pg_connect(conn, listener->db->target, &patience, err);
}

/* Opens `conn` and listens there; on failure it is closed. The probe comes from a second connection. One on the same
 * connection would arrive with the reply, even through a pooler that drops all other notifications. */
static int connect_and_listen(const hf__pg_listener *listener, hf__pg_conn *conn, hf_error *err)
{
    hf__pg_conn other = {0};
    int         status = open_own(listener, conn, err);

    if (status != HF_OK)
        return status;
    status = open_own(listener, &other, err);
    if (status == HF_OK) {
        status = try_channel(listener, conn, &other, err);
        hf__pg_close(&other);
    }
    if (status != HF_OK)
        hf__pg_close(conn);
    return status;
}

static void attach(hf__pg_listener *listener, hf__pg_conn *conn)
{
    lock_conn(listener);
    listener->conn = conn;
    unlock_conn(listener);
}

/* The caller has the connection, which leads directly to the server. */
static int listen_on_conn(hf__pg_listener *listener, hf__db_conn *conn, hf_error *err)
{
    shared_conn *shared = conn->native;
    int          status = try_channel(listener, &shared->conn, &shared->conn, err);

    if (status == HF_OK) {
        shared->listener = listener;
        attach(listener, &shared->conn);
    } else if (shared->conn.failed) {
        hf__pool_close_conn(&listener->db->pool, conn);
    }
    return status;
}

/* Listens on the first connection of the pool, or behind a pooler on `own`. A pooler that has no free session holds
 * the probe up, and that must not block the connection that renews the client's locks. */
static int start_listening(hf__pg_listener *listener, hf__pg_conn *own, hf_error *err)
{
    hf__db      *db = listener->db;
    int64_t      until_us = hf__db_deadline(db);
    hf__db_conn *conn = hf__pool_borrow(&db->pool, until_us);

    if (conn == NULL)
        return hf__fail(err, HF_EUNREACHABLE, "the connection is busy with a request");
    int  status = hf__db_ensure_open(db, conn, until_us, err);
    bool pooled = status == HF_OK && ((shared_conn *)conn->native)->conn.pooled;
    if (status == HF_OK && !pooled)
        status = listen_on_conn(listener, conn, err);
    hf__pool_return_borrowed(&db->pool);
    if (!pooled)
        return status;
    status = connect_and_listen(listener, own, err);
    if (status == HF_OK)
        attach(listener, own);
    return status;
}

/* Returns false if the connection has ended, or the thread must stop. It may return true without input. */
static bool wait_for_input(const hf__pg_listener *listener)
{
    uint64_t tags[HF__POLL_SET_TAGS];
    size_t   count = hf__poll_set_wait(listener->idle, tags);

    for (size_t i = 0; i < count; i++)
        if (tags[i] == HAS_ENDED)
            return false;
    return true;
}

/* Reads the connection whenever it is idle and has input. Returns when it has ended, or the thread must stop. */
static void read_while_idle(hf__pg_listener *listener)
{
    while (wait_for_input(listener)) {
        lock_conn(listener);
        if (listener->conn != NULL)
            PQconsumeInput(listener->conn->pg);
        unlock_conn(listener);
    }
    attach(listener, NULL);
    hf__wakeup_clear(&listener->lost);
}

static void *listener_run(void *arg)
{
    hf__pg_listener    *listener = arg;
    const hf_store_env *env = listener->db->base.env;
    hf__pg_conn         own = {0};
    hf_error            err = {0};
    int                 status;

    do {
        status = start_listening(listener, &own, &err);
        set_ready(listener, status == HF_OK, status == HF_OK ? "" : err.text);
        if (status != HF_OK)
            continue;
        env->post(env->core, NULL, 0); /* earlier notifications were missed */
        read_while_idle(listener);
        set_ready(listener, false, "the listening connection was lost");
        hf__pg_close(&own);
        if (pause_ms(listener, 0))
            env->post(env->core, NULL, 0); /* the waiters must fall back to polling */
    } while (pause_ms(listener, status == HF_EUNSUPPORTED ? UNSUPPORTED_RETRY_MS : RETRY_MS));
    return NULL;
}

int hf__pg_listener_probe(hf__pg_listener *listener, hf_error *err)
{
    hf__pg_conn conn = {0};
    int         status = connect_and_listen(listener, &conn, err);

    if (status == HF_OK)
        hf__pg_close(&conn);
    return status;
}

/* ---- The notifier's functions ------------------------------------------------------------------------------------ */

/* The caller holds the waiters' mutex. The listener is not ready before update() has started it. */
static bool notifier_subscribe(hf__db *db, hf__db_waiter *waiter, bool has_named_lock)
{
    (void)waiter;
    (void)has_named_lock;
    return ((const hf__pg_listener *)db->notifier_state)->ready;
}

static void notifier_update(hf__db *db)
{
    hf__pg_listener *listener = db->notifier_state;

    pthread_mutex_lock(&db->waiters.mutex);
    if (!listener->started && !listener->off && db->waiters.list != NULL)
        listener->started = hf__thread_start(&listener->thread, listener_run, listener, "hf-listen") == 0;
    pthread_mutex_unlock(&db->waiters.mutex);
}

static void close_descriptors(hf__pg_listener *listener)
{
    hf__poll_set_free(listener->idle);
    listener->idle = NULL;
    hf__wakeup_close(&listener->stopped);
    hf__wakeup_close(&listener->lost);
}

static bool open_descriptors(hf__pg_listener *listener)
{
    listener->stopped = listener->lost = HF__WAKEUP_CLOSED;
    listener->idle = hf__poll_set_new();
    return listener->idle != NULL && hf__wakeup_open(&listener->stopped) && hf__wakeup_open(&listener->lost) &&
           hf__poll_set_add(listener->idle, listener->stopped.fd, true, HAS_ENDED) &&
           hf__poll_set_add(listener->idle, listener->lost.fd, true, HAS_ENDED);
}

/* conn_mutex stays usable, since the pool closes its connections afterwards. */
static void notifier_close(hf__db *db)
{
    hf__pg_listener *listener = db->notifier_state;

    hf__wakeup_set(&listener->stopped);
    if (listener->started)
        pthread_join(listener->thread, NULL);
    close_descriptors(listener);
}

const hf__db_notifier hf__postgres_notifier = {notifier_subscribe, notifier_update, notifier_close};

bool hf__pg_listener_init(hf__pg_listener *listener, hf__db *db)
{
    listener->db = db;
    listener->off = !((const hf__pg_target *)db->target)->notifications;
    snprintf(listener->reason, sizeof listener->reason, "%s",
             listener->off ? "the URL says news=no" : "the listener has not started yet");
    pthread_mutex_init(&listener->conn_mutex, NULL);
    if (open_descriptors(listener))
        return true;
    close_descriptors(listener);
    return false;
}
