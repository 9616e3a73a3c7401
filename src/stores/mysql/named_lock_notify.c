/* SPDX-License-Identifier: MIT */
/* See named_lock_notify.h. */
#include "stores/mysql/named_lock_notify.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/id.h"
#include "base/thread.h"
#include "stores/database/notify.h"
#include "stores/database/round_trip.h"

#define SLICE_S 600 /* timeout of one GET_LOCK, which is then repeated */
#define SLACK_MS 10000

typedef enum wait_result { RELEASED, TIMED_OUT, FAILED } wait_result;

static bool on_get_lock_row(void *arg, const hf__sql_value *columns, int count)
{
    *(wait_result *)arg = count < 1 || columns[0].len == 0 ? FAILED : columns[0].number == 1 ? RELEASED : TIMED_OUT;
    return true;
}

/* Blocks until the predecessor's named lock is free. The same statement releases it again. */
static wait_result listen_for(hf__my_listener *listener, hf__my_conn *conn, const hf_id *pred)
{
    hf__db     *db = listener->notify->db;
    wait_result result = FAILED;
    hf__reply   reply = {.row = on_get_lock_row, .arg = &result};
    char        named_lock[HF__NAMED_LOCK_SIZE], sql[200];
    int         len, status = HF_OK;

    if (conn->mysql == NULL) {
        hf__patience patience = hf__patience_start(db->base.env->server_timeout_ms, HF_NEVER_US, listener->stopped.fd);
        status = hf__mysql_driver.connect(conn, db->target, &patience, NULL);
    }
    if (status != HF_OK)
        return FAILED;
    hf__db_named_lock(pred, named_lock);
    len = snprintf(sql, sizeof sql, "SELECT GET_LOCK('%s',%d),RELEASE_LOCK('%s')", named_lock, SLICE_S, named_lock);
    status = hf__mysql_driver.exchange(conn, sql, (size_t)len, hf__after_ms(hf__now_us(), SLICE_S * 1000 + SLACK_MS),
                                       &reply, NULL);
    if (status == HF_OK)
        return result;
    hf__mysql_driver.close(conn);
    return FAILED;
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
static void serve(hf__my_listener *listener, hf__my_conn *conn, hf__db_waiter *waiter)
{
    hf__db             *db = listener->notify->db;
    const hf_store_env *env = db->base.env;
    hf_id               id = waiter->id, pred = waiter->pred_id;
    wait_result         result;
    bool                must_wake;

    waiter->has_listener = true;
    listener->busy = true;
    listener->waiter = id;
    pthread_mutex_unlock(&db->waiters.mutex);
    result = listen_for(listener, conn, &pred);
    pthread_mutex_lock(&db->waiters.mutex);
    listener->busy = false;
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
    hf__my_conn      conn = {.mysql = NULL};
    hf__db_waiter   *waiter;

    pthread_mutex_lock(&db->waiters.mutex);
    while (!notify->closing) {
        waiter = next_waiter(db);
        if (waiter == NULL)
            pthread_cond_wait(&notify->work, &db->waiters.mutex);
        else
            serve(listener, &conn, waiter);
    }
    pthread_mutex_unlock(&db->waiters.mutex);
    hf__mysql_driver.close(&conn);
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
    for (size_t i = 0; i < notify->started; i++) {
        hf__my_listener *listener = &notify->listeners[i];
        hf__db_waiter   *waiter;
        if (!listener->busy)
            continue;
        waiter = hf__db_waiters_find(&notify->db->waiters, &listener->waiter);
        if (waiter == NULL || !waiter->wants_listener || !waiter->has_listener)
            hf__wakeup_set(&listener->stopped);
    }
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

static void notifier_close(hf__db *db)
{
    hf__my_notify *notify = db->notifier_state;

    pthread_mutex_lock(&db->waiters.mutex);
    notify->closing = true;
    for (size_t i = 0; i < notify->started; i++)
        hf__wakeup_set(&notify->listeners[i].stopped);
    pthread_cond_broadcast(&notify->work);
    pthread_mutex_unlock(&db->waiters.mutex);
    for (size_t i = 0; i < notify->started; i++) {
        pthread_join(notify->listeners[i].thread, NULL);
        hf__wakeup_close(&notify->listeners[i].stopped);
    }
    pthread_cond_destroy(&notify->work);
}

const hf__db_notifier hf__mysql_notifier = {notifier_subscribe, notifier_update, notifier_close};

/* ---- Probing the server for named locks -------------------------------------------------------------------------- */

/* Galera replicates rows between nodes, but not named locks. */
static bool is_galera(hf__db *db, hf__db_conn *conn, int64_t deadline_us)
{
    static const char *const queries[] = {
        "SELECT variable_value FROM information_schema.global_variables WHERE variable_name='wsrep_on'",
        "SELECT variable_value FROM performance_schema.global_variables WHERE variable_name='wsrep_on'",
    };
    char result[32];

    for (size_t i = 0; i < sizeof queries / sizeof queries[0]; i++) {
        if (hf__db_query(db, conn, queries[i], result, sizeof result, deadline_us, NULL) == HF_OK &&
            (strcasecmp(result, "ON") == 0 || strcmp(result, "1") == 0))
            return true;
    }
    return false;
}

/* A pooler may run each statement in another session, and an old server keeps one named lock per session only. */
static void probe(hf__my_notify *notify, hf__db_conn *conn, int64_t deadline_us)
{
    hf__db  *db = notify->db;
    hf_error err = {0};
    hf_id    id;
    char     a[HF__NAMED_LOCK_SIZE], sql[600], first[64], second[64];

    hf__id_random(&id);
    hf__db_named_lock(&id, a);
    snprintf(sql, sizeof sql,
             "SELECT CONCAT_WS(',',GET_LOCK('%s',0),GET_LOCK('%.30s:two',0),IS_USED_LOCK('%s')=CONNECTION_ID(),"
             "RELEASE_LOCK('%s'),RELEASE_LOCK('%.30s:two'),CONNECTION_ID())",
             a, a, a, a, a);
    if (hf__db_query(db, conn, sql, first, sizeof first, deadline_us, &err) != HF_OK)
        snprintf(notify->reason, sizeof notify->reason, "the server does not support named locks: %.150s", err.text);
    else if (hf__db_query(db, conn, "SELECT CONNECTION_ID()", second, sizeof second, deadline_us, &err) != HF_OK)
        snprintf(notify->reason, sizeof notify->reason, "%.190s", err.text);
    else if (strncmp(first, "1,1,1,1,1,", 10) != 0)
        snprintf(notify->reason, sizeof notify->reason, "the server allows only one named lock per session");
    else if (strcmp(first + 10, second) != 0)
        snprintf(notify->reason, sizeof notify->reason, "a proxy changes the session between two statements");
    else if (is_galera(db, conn, deadline_us))
        snprintf(notify->reason, sizeof notify->reason, "named locks do not reach the other nodes of a Galera cluster");
}

int hf__my_notify_probe(hf__my_notify *notify, hf__db *db, int64_t deadline_us, hf_error *err)
{
    hf__db_conn *conn;
    hf__batch    batch;
    int          status;

    notify->db = db;
    pthread_cond_init(&notify->work, NULL);
    status = hf__db_checkout_patient(db, deadline_us, &conn, &batch, err);
    if (status != HF_OK)
        return status;
    if (!((const hf__my_target *)db->target)->notifications)
        snprintf(notify->reason, sizeof notify->reason, "the URL says news=no");
    else
        probe(notify, conn, deadline_us);
    hf__db_checkin(db, conn, &batch);
    db->named_locks = notify->reason[0] == '\0';
    return HF_OK;
}
