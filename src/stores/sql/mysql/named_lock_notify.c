/* SPDX-License-Identifier: MIT */
/* See named_lock_notify.h. */
#include "stores/sql/mysql/named_lock_notify.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/id.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/sql/mysql/io.h"
#include "stores/sql/server/client/opening.h"
#include "stores/sql/server/client/round_trip.h"

#define SLICE_S 600 /* timeout of one GET_LOCK, which is then repeated */
#define SLACK_MS 10000
#define GRACE_DIVISOR 4 /* a listener gets this fraction of the server timeout to stop */
#define KILL_AFTER_MS 2 /* a reply is often on its way; the pause doubles with each KILL */

typedef enum wait_result { RELEASED, TIMED_OUT, FAILED } wait_result;

static bool on_get_lock_row(void *arg, const hf__sql_value *columns, int count)
{
    *(wait_result *)arg = count < 1 || columns[0].len == 0 ? FAILED : columns[0].number == 1 ? RELEASED : TIMED_OUT;
    return true;
}

static int64_t end_of_grace_us(const hf__db *db)
{
    return hf__after_ms(hf__now_us(), db->base.env->server_timeout_ms / GRACE_DIVISOR);
}

/* A session's number could belong to a stranger on the server that the pool reaches, but the tag cannot. */
static int kill_query(const hf__my_listener *listener, int64_t until_us)
{
    hf__db      *db = listener->notify->db;
    hf__db_conn *conn = hf__pool_take(&db->pool, (hf__pool_wish){.number = HF__POOL_ANY, .polls = true}, until_us);
    char         sql[100], unused[1];
    int          status;

    if (conn == NULL)
        return HF_EUNREACHABLE;
    snprintf(sql, sizeof sql, "KILL QUERY COALESCE(IS_USED_LOCK('%s'),0)", listener->tag);
    status = hf__db_query(db, conn, sql, unused, sizeof unused, until_us, NULL);
    hf__pool_return(&db->pool, conn);
    return status;
}

/* The server refuses a KILL that has overtaken the listener's statement, so it is repeated. Far from the server, a KILL
 * would keep the pool's connection from the callers for too long. */
static int wait_or_kill(hf__my_conn *conn, int wanted, int64_t deadline_us)
{
    hf__my_listener *listener = (hf__my_listener *)conn;
    int              ready;

    if (listener->give_up_us == 0) {
        if ((ready = hf__my_wait(conn, wanted, deadline_us)) != 0 || hf__db_is_far(listener->notify->db))
            return ready;
        conn->stop_fd = 0;
        listener->give_up_us = end_of_grace_us(listener->notify->db);
    }
    for (int64_t ms = KILL_AFTER_MS; hf__after_ms(hf__now_us(), 2 * ms) < listener->give_up_us; ms *= 2) {
        if ((ready = hf__my_wait(conn, wanted, hf__after_ms(hf__now_us(), ms))) != 0)
            return ready;
        if (kill_query(listener, listener->give_up_us) != HF_EREFUSED)
            break;
    }
    return hf__my_wait(conn, wanted, listener->give_up_us);
}

/* Blocks until the predecessor's named lock is free. The same statement releases it again. A session that was
 * interrupted is closed, because it may have kept a named lock. */
static wait_result listen_for(hf__my_listener *listener, const hf_id *pred)
{
    hf__my_conn *conn = &listener->conn;
    wait_result  result = FAILED;
    hf__reply    reply = {.row = on_get_lock_row, .arg = &result};
    char         named_lock[HF__NAMED_LOCK_SIZE], sql[320];
    int          len, status;

    hf__db_named_lock(pred, named_lock);
    len = snprintf(sql, sizeof sql, "SELECT GET_LOCK('%s',%d*GET_LOCK('%s',0)),RELEASE_LOCK('%s'),RELEASE_LOCK('%s')",
                   named_lock, SLICE_S, listener->tag, named_lock, listener->tag);
    conn->stop_fd = listener->stopped.fd;
    conn->wait = wait_or_kill;
    listener->give_up_us = 0;
    status = hf__mysql_driver.exchange(conn, sql, (size_t)len, hf__after_ms(hf__now_us(), SLICE_S * 1000 + SLACK_MS),
                                       &reply, NULL);
    if (status == HF_OK && result != FAILED)
        return result;
    hf__mysql_driver.close(conn);
    return FAILED;
}

/* Called with the waiters' mutex held. Releases the mutex meanwhile. */
static void log_in(hf__my_listener *listener)
{
    hf__db      *db = listener->notify->db;
    hf__patience patience = hf__patience_start(db->base.env->server_timeout_ms, HF_NEVER_US, listener->stopped.fd);
    hf_id        id;

    listener->logs_in = true;
    pthread_mutex_unlock(&db->waiters.mutex);
    hf__id_random(&id);
    hf__db_named_lock(&id, listener->tag);
    hf__mysql_driver.connect(&listener->conn, db->target, &patience, NULL);
    pthread_mutex_lock(&db->waiters.mutex);
    listener->logs_in = false;
    pthread_cond_signal(&listener->notify->logged_in);
}

/* The caller holds the waiters' mutex. */
static bool is_needed(const hf__my_listener *listener)
{
    const hf__db_waiter *waiter = hf__db_waiters_find(&listener->notify->db->waiters, &listener->waiter);

    return waiter != NULL && waiter->wants_listener && waiter->has_listener && !listener->notify->closing;
}

/* Finds a waiter that has no listener yet. The caller holds the waiters' mutex. */
static hf__db_waiter *next_waiter(hf__db *db)
{
    hf__db_waiter *waiter;

    DL_FOREACH (db->waiters.list, waiter)
        if (waiter->wants_listener && !waiter->has_listener)
            return waiter;
    return NULL;
}

/* Returns true if the waiter must be woken. After a release or a failure, that named lock is not waited for again:
 * if its claim still lives, the lock no longer tracks it. The caller holds the waiters' mutex. */
static bool finish_wait(hf__db *db, const hf_id *id, const hf_id *pred, wait_result result)
{
    hf__db_waiter *waiter = hf__db_waiters_find(&db->waiters, id);

    if (waiter == NULL || !waiter->wants_listener || !waiter->has_listener || !hf__id_equal(&waiter->pred_id, pred))
        return false;
    waiter->has_listener = false;
    if (result == TIMED_OUT)
        return false;
    waiter->wants_listener = false;
    db->waiters.listening--;
    waiter->unlocked_pred = *pred;
    return true;
}

/* Called with the waiters' mutex held. Releases the mutex while it blocks. */
static void serve(hf__my_listener *listener, hf__db_waiter *waiter)
{
    hf__db             *db = listener->notify->db;
    const hf_store_env *env = db->base.env;
    hf_id               id = waiter->id, pred = waiter->pred_id;
    wait_result         result = FAILED;
    bool                must_wake;

    waiter->has_listener = true;
    listener->waiter = id;
    if (listener->conn.mysql == NULL)
        log_in(listener);
    if (listener->conn.mysql != NULL && is_needed(listener)) {
        listener->busy = true;
        pthread_mutex_unlock(&db->waiters.mutex);
        result = listen_for(listener, &pred);
        pthread_mutex_lock(&db->waiters.mutex);
        listener->busy = false;
    }
    hf__wakeup_clear(&listener->stopped);
    must_wake = finish_wait(db, &id, &pred, result);
    if (!must_wake)
        return;
    pthread_mutex_unlock(&db->waiters.mutex);
    env->post_claim(env->core, &id);
    pthread_mutex_lock(&db->waiters.mutex);
}

static void *listener_run(void *arg)
{
    hf__my_listener *listener = arg;
    hf__my_notify   *notify = listener->notify;
    hf__db          *db = notify->db;
    hf__db_waiter   *waiter;

    pthread_mutex_lock(&db->waiters.mutex);
    while (!notify->closing) {
        waiter = next_waiter(db);
        if (waiter == NULL)
            pthread_cond_wait(&notify->work, &db->waiters.mutex);
        else
            serve(listener, waiter);
    }
    pthread_mutex_unlock(&db->waiters.mutex);
    hf__mysql_driver.close(&listener->conn);
    mysql_thread_end();
    return NULL;
}

/* ---- The notifier's functions ------------------------------------------------------------------------------------ */

/* The caller holds the waiters' mutex. */
static bool notifier_subscribe(hf__db *db, hf__db_waiter *waiter, bool has_named_lock)
{
    bool can = db->named_locks && has_named_lock && !hf__id_equal(&waiter->unlocked_pred, &waiter->pred_id);

    if (waiter->wants_listener && !can) {
        waiter->wants_listener = false;
        db->waiters.listening--;
    } else if (!waiter->wants_listener && can && db->waiters.listening < HF__MY_LISTENERS_MAX) {
        waiter->wants_listener = true;
        waiter->has_listener = false;
        db->waiters.listening++;
    }
    return waiter->wants_listener;
}

/* Stops listeners whose waiters are gone. The caller holds the waiters' mutex. */
static void stop_unneeded(hf__my_notify *notify)
{
    for (size_t i = 0; i < notify->started; i++)
        if (notify->listeners[i].busy && !is_needed(&notify->listeners[i]))
            hf__wakeup_set(&notify->listeners[i].stopped);
}

/* The caller holds the waiters' mutex. */
static bool start_listener(hf__my_notify *notify)
{
    hf__my_listener *listener = &notify->listeners[notify->started];

    listener->notify = notify;
    if (!hf__wakeup_open(&listener->stopped))
        return false;
    if (hf__thread_start(&listener->thread, listener_run, listener, "hf-listen") != 0) {
        hf__wakeup_close(&listener->stopped);
        return false;
    }
    notify->started++;
    return true;
}

/* A listener that looks idle may not have woken up yet for an earlier waiter, so only the counts decide. */
static void notifier_update(hf__db *db)
{
    hf__my_notify *notify = db->notifier_state;

    pthread_mutex_lock(&db->waiters.mutex);
    stop_unneeded(notify);
    while (notify->started < db->waiters.listening && start_listener(notify))
        ;
    if (next_waiter(db) != NULL)
        pthread_cond_signal(&notify->work);
    pthread_mutex_unlock(&db->waiters.mutex);
}

/* Reads the replies to RELEASE_LOCK, so that the connections can end in good order. No other thread uses them now. */
static void read_last_replies(hf__pool *pool, int64_t until_us)
{
    for (hf__db_conn *conn = pool->conns; conn < pool->conns + pool->size; conn++) {
        if (conn->open) {
            hf__mysql_driver.cancel_by(conn->native, 0);
            hf__mysql_driver.ended(conn->native, until_us);
        }
    }
}

static void notifier_close(hf__db *db)
{
    hf__my_notify *notify = db->notifier_state;
    int64_t        until_us = end_of_grace_us(db);

    pthread_mutex_lock(&db->waiters.mutex);
    notify->closing = true;
    stop_unneeded(notify);
    for (size_t i = 0; i < notify->started; i++) {
        while (notify->listeners[i].logs_in && hf__now_us() < until_us)
            hf__cond_wait_until(&notify->logged_in, &db->waiters.mutex, until_us);
        hf__wakeup_set(&notify->listeners[i].stopped);
    }
    pthread_cond_broadcast(&notify->work);
    pthread_mutex_unlock(&db->waiters.mutex);
    for (size_t i = 0; i < notify->started; i++) {
        pthread_join(notify->listeners[i].thread, NULL);
        hf__wakeup_close(&notify->listeners[i].stopped);
    }
    read_last_replies(&db->pool, until_us);
    pthread_cond_destroy(&notify->work);
    pthread_cond_destroy(&notify->logged_in);
}

const hf__db_notifier hf__mysql_notifier = {notifier_subscribe, notifier_update, notifier_close};

/* ---- Probing the server for named locks -------------------------------------------------------------------------- */

typedef struct probe_reply {
    char locks[64]; /* the results of the lock functions, and the session's id */
    bool galera;
} probe_reply;

static bool on_probe_row(void *arg, const hf__sql_value *columns, int count)
{
    probe_reply *read = arg;

    if (count == 1)
        snprintf(read->locks, sizeof read->locks, "%.*s", (int)columns[0].len, (const char *)columns[0].bytes);
    else if (count == 2)
        read->galera = columns[1].number == 1 || (columns[1].len == 2 && strncasecmp(columns[1].bytes, "ON", 2) == 0);
    return true;
}

/* A pooler may run each statement in another session, and an old server keeps one named lock per session only. Galera
 * replicates rows between nodes, but not named locks. The description begins with the id of the opening's session. */
static void probe(hf__my_notify *notify, hf__db_conn *conn, hf__batch *batch, int64_t deadline_us)
{
    static const char works[] = "1,1,1,1,1,";
    hf__db           *db = notify->db;
    probe_reply       read = {.galera = false};
    hf__reply         reply = {.row = on_probe_row, .arg = &read};
    hf_error          err = {0};
    hf_id             id;
    char              a[HF__NAMED_LOCK_SIZE], sql[600];

    hf__id_random(&id);
    hf__db_named_lock(&id, a);
    snprintf(sql, sizeof sql,
             "SELECT CONCAT_WS(',',GET_LOCK('%s',0),GET_LOCK('%.30s:two',0),IS_USED_LOCK('%s')=CONNECTION_ID(),"
             "RELEASE_LOCK('%s'),RELEASE_LOCK('%.30s:two'),CONNECTION_ID());SHOW GLOBAL VARIABLES LIKE 'wsrep_on'",
             a, a, a, a, a);
    hf__batch_add_text(batch, sql);
    if (hf__db_round_trip(db, conn, batch, deadline_us, &reply, &err) != HF_OK && read.locks[0] == '\0')
        snprintf(notify->reason, sizeof notify->reason, "the server does not support named locks: %.150s", err.text);
    else if (strncmp(read.locks, works, strlen(works)) != 0)
        snprintf(notify->reason, sizeof notify->reason, "the server allows only one named lock per session");
    else if (strtoull(read.locks + strlen(works), NULL, 10) != strtoull(db->description, NULL, 10))
        snprintf(notify->reason, sizeof notify->reason, "a proxy changes the session between two statements");
    else if (read.galera)
        snprintf(notify->reason, sizeof notify->reason, "named locks do not reach the other nodes of a Galera cluster");
}

int hf__my_notify_probe(hf__my_notify *notify, hf__db *db, int64_t deadline_us, hf_error *err)
{
    hf__db_conn *conn;
    hf__batch    batch;
    int          status;

    notify->db = db;
    pthread_cond_init(&notify->work, NULL);
    hf__cond_init(&notify->logged_in);
    status = hf__db_checkout_patient(db, deadline_us, &conn, &batch, err);
    if (status != HF_OK)
        return status;
    if (!((const hf__my_target *)db->target)->notifications)
        snprintf(notify->reason, sizeof notify->reason, "the URL says news=no");
    else
        probe(notify, conn, &batch, deadline_us);
    hf__db_checkin(db, conn, &batch);
    db->named_locks = notify->reason[0] == '\0';
    return HF_OK;
}
