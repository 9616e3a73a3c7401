/* SPDX-License-Identifier: MIT */
/* See opening.h. */
#include "stores/sql/server/client/opening.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/os/poll.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"

#define FAR_DIVISOR 4 /* the server is far if connecting takes more than this fraction of the server timeout */

/* The thread owns conn->native until it is joined. */
typedef struct hf__db_opening {
    hf__db      *db;
    hf__db_conn *conn;
    pthread_t    thread;
    hf__wakeup   done;
    int          status;
    hf_error     err;
} hf__db_opening;

bool hf__db_is_far(hf__db *db)
{
    return atomic_load(&db->login_ms) > db->base.env->server_timeout_ms / FAR_DIVISOR;
}

static int connect_now(hf__db *db, hf__db_conn *conn, const hf__patience *patience, hf_error *err)
{
    int64_t began_us = hf__now_us();
    int     status = db->driver->connect(conn->native, db->target, patience, err);

    if (status != HF_OK) {
        memset(conn->native, 0, db->driver->size);
        if (conn->number != HF__POOL_ANY) /* a renewal's spare connection fails whenever it loses its race */
            hf__pool_note_failed_login(&db->pool);
        return status;
    }
    conn->checked_us = hf__now_us();
    atomic_store(&db->login_ms, hf__ms_until(conn->checked_us, began_us));
    return HF_OK;
}

/* ---- On a thread ------------------------------------------------------------------------------------------------- */

/*
 * The thread hf-db-connect starts when a renewal needs a closed connection, or when any request needs one and the last
 * login was slow.
 */
static void *opening_run(void *arg)
{
    hf__db_opening *opening = arg;
    hf__db         *db = opening->db;
    hf__patience    patience = hf__patience_start(db->base.env->server_timeout_ms, HF_NEVER_US, db->closing.fd);

    opening->status = connect_now(db, opening->conn, &patience, &opening->err);
    hf__wakeup_set(&opening->done);
    return NULL;
}

static bool start_opening(hf__db *db, hf__db_conn *conn)
{
    hf__db_opening *opening = calloc(1, sizeof *opening);

    if (opening == NULL)
        return false;
    opening->db = db;
    opening->conn = conn;
    if (!hf__wakeup_open(&opening->done) ||
        hf__thread_start(&opening->thread, opening_run, opening, "hf-db-connect") != 0) {
        hf__wakeup_close(&opening->done);
        free(opening);
        return false;
    }
    conn->opening = opening;
    return true;
}

static int finish_opening(hf__db_conn *conn, hf_error *err)
{
    hf__db_opening *opening = conn->opening;
    int             status;

    pthread_join(opening->thread, NULL);
    status = opening->status;
    if (status != HF_OK && err != NULL)
        *err = opening->err;
    if (status == HF_OK)
        conn->heard_us = hf__now_us();
    conn->open = status == HF_OK;
    conn->opening = NULL;
    hf__wakeup_close(&opening->done);
    free(opening);
    return status;
}

/* Returns false at the deadline, or if the wait is cancelled. */
static bool await_opening(const hf__db_conn *conn, int64_t deadline_us)
{
    struct pollfd fds[] = {{.fd = conn->opening->done.fd, .events = POLLIN}, {.fd = conn->stop_fd, .events = POLLIN}};

    do
        hf__poll(fds, conn->stop_fd > 0 ? 2 : 1, deadline_us == HF_NEVER_US ? HF_NEVER_US : deadline_us - hf__now_us());
    while (fds[0].revents == 0 && fds[1].revents == 0 && hf__now_us() < deadline_us);
    return fds[0].revents != 0;
}

void hf__db_openings_finish(hf__db *db)
{
    for (int i = 0; i < db->pool.size; i++)
        if (db->pool.conns[i].opening != NULL)
            finish_opening(&db->pool.conns[i], NULL);
}

/* ---- For a request ----------------------------------------------------------------------------------------------- */

/* Takes over a login that has ended meanwhile. Returns whether the connection is open. */
static bool take_opening(hf__db_conn *conn)
{
    if (conn->opening != NULL && await_opening(conn, 0))
        finish_opening(conn, NULL);
    return conn->open;
}

/* Waits for a busy connection while the closed one logs in. Returns the connection that the caller has then. */
static hf__db_conn *trade_while_opening(hf__db *db, hf__db_conn *closed, int64_t until_us)
{
    hf__db_conn *conn;

    if (take_opening(closed) || (closed->opening == NULL && !start_opening(db, closed)))
        return closed;
    until_us = MIN(until_us, hf__after_ms(hf__now_us(), atomic_load(&db->login_ms)));
    conn = hf__pool_trade(&db->pool, closed, until_us);
    take_opening(conn);
    return conn;
}

hf__db_conn *hf__db_take(hf__db *db, hf__pool_wish wish, int64_t deadline_us)
{
    hf__db_conn *conn = hf__pool_take(&db->pool, wish, deadline_us);
    int64_t      halfway_us;

    if (conn == NULL || conn->open || wish.number != HF__POOL_ANY)
        return conn;
    halfway_us = hf__now_us() / 2 + deadline_us / 2;
    if (hf__db_is_far(db) || (wish.renews && hf__pool_has_open(&db->pool)))
        conn = trade_while_opening(db, conn, halfway_us);
    else if (hf__pool_has_open(&db->pool))
        (void)hf__db_ensure_open(db, conn, halfway_us, NULL); /* `open` tells */
    if (conn->open || !hf__pool_is_full(&db->pool))
        return conn;
    hf__pool_return(&db->pool, conn);
    wish.urgent = true; /* the caller has had its turn */
    return hf__pool_take(&db->pool, wish, deadline_us);
}

static int fail_unopened(const hf__db *db, hf_error *err)
{
    return hf__fail(err, HF_EUNREACHABLE, "the lock database %s did not answer in time; connecting has not finished",
                    db->url);
}

static bool is_cancelled(const hf__db_conn *conn)
{
    return conn->stop_fd > 0 && hf__poll(&(struct pollfd){.fd = conn->stop_fd, .events = POLLIN}, 1, 0) > 0;
}

/* A renewal, which has a stop_fd, may be long enough for a login. */
static int open_closed(hf__db *db, hf__db_conn *conn, int64_t deadline_us, hf_error *err)
{
    bool         in_a_hurry = !conn->patient && conn->stop_fd == 0;
    hf__patience patience =
        hf__patience_start(db->base.env->server_timeout_ms, conn->patient ? HF_NEVER_US : deadline_us, conn->stop_fd);
    int status;

    if (is_cancelled(conn))
        return fail_unopened(db, err);
    if (in_a_hurry && hf__db_is_far(db) && start_opening(db, conn))
        return await_opening(conn, deadline_us) ? finish_opening(conn, err) : fail_unopened(db, err);
    patience.deadline_us = MIN(patience.deadline_us, deadline_us);
    status = connect_now(db, conn, &patience, err);
    conn->open = status == HF_OK;
    return status;
}

int hf__db_ensure_open(hf__db *db, hf__db_conn *conn, int64_t deadline_us, hf_error *err)
{
    int status;

    if (conn->opening != NULL) {
        if (!await_opening(conn, conn->patient ? HF_NEVER_US : deadline_us))
            return fail_unopened(db, err);
        finish_opening(conn, NULL); /* a failure may be old, so the request tries for itself */
    }
    if (conn->open) {
        db->driver->cancel_by(conn->native, conn->stop_fd);
        if (!db->driver->ended(conn->native, deadline_us))
            return HF_OK;
        hf__pool_close_conn(&db->pool, conn);
    }
    status = open_closed(db, conn, deadline_us, err);
    if (status != HF_OK)
        return status;
    db->driver->cancel_by(conn->native, conn->stop_fd);
    conn->heard_us = hf__now_us();
    return HF_OK;
}
