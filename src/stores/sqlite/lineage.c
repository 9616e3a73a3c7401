/* SPDX-License-Identifier: MIT */
/* The connections that a forked child would inherit. */
#include "stores/sqlite/lineage.h"

#include <pthread.h>
#include <utlist.h>

#include "base/clock.h"
#include "base/error.h"

#define FORK_WAIT_MS 2000 /* for all busy connections; after a timeout the child cannot use SQLite */

/* Guards the lists. fork() holds it while it waits for the connections' mutexes, so a thread that holds one of those
 * must not wait for it. It has a deadline because a signal handler may fork on the thread that holds it. */
static hf__fair_mutex     door;
static _Thread_local bool have_door; /* by the fork in progress */
static hf__relative      *living;
static hf__relative      *inherited; /* in a forked child: the parent's connections */
static bool               torn;      /* forked during a call: SQLite's state may be inconsistent */

static void before_fork(void)
{
    int64_t       until_us = hf__after_ms(hf__now_us(), FORK_WAIT_MS);
    hf__relative *r;

    have_door = hf__fair_mutex_lock(&door, until_us);
    if (!have_door)
        return;
    DL_FOREACH (living, r)
        r->taken = hf__fair_mutex_lock(r->turn, until_us);
}

static void in_parent(void)
{
    hf__relative *r;

    if (!have_door)
        return;
    DL_FOREACH (living, r)
        if (r->taken)
            hf__fair_mutex_unlock(r->turn);
    hf__fair_mutex_unlock(&door);
}

/* Only records the state, because the child may be restricted to exec. If the fork lock was not taken, the lists may
 * be inconsistent and are never read again. */
static void in_child(void)
{
    hf__relative *r;

    hf__fair_mutex_init(&door);
    torn = torn || !have_door;
    if (!have_door)
        return;
    DL_FOREACH (living, r)
        torn = torn || !r->taken;
    DL_CONCAT(inherited, living);
    living = NULL;
}

static void watch_forks(void)
{
    hf__fair_mutex_init(&door);
    pthread_atfork(before_fork, in_parent, in_child);
}

/* Closes the inherited connections; the caller holds the fork lock. The parent still uses the WAL, so there is no
 * checkpoint and no removal. Closing is harmless: this process never held the file locks, and its descriptors are
 * copies. The connections' mutexes stay locked. */
static int disown(hf_error *err)
{
    hf__relative *r, *next;

    if (torn)
        return hf__fail(err, HF_EREFUSED,
                        "this process was forked while a thread was inside the embedded store; exec a program, or open "
                        "the store after the fork only");
    DL_FOREACH_SAFE (inherited, r, next) {
        DL_DELETE(inherited, r);
        if (r->conn->db != NULL) /* NULL: closed, but not yet unregistered at the fork */
            sqlite3_db_config(r->conn->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, (int *)NULL);
        hf__conn_close(r->conn);
    }
    return HF_OK;
}

static int enter(hf__relative *relative, int64_t deadline_us, hf_error *err)
{
    int status;

    if (!hf__fair_mutex_lock(&door, deadline_us))
        return hf__fail(err, HF_EUNREACHABLE,
                        "a fork in another thread waits for a call that is inside the embedded store; another process "
                        "may hold the file's write lock and be stopped");
    status = disown(err);
    if (status == HF_OK) {
        hf__fair_mutex_lock(relative->turn, deadline_us); /* new, so it is free */
        DL_APPEND(living, relative);
    }
    hf__fair_mutex_unlock(&door);
    return status;
}

/* The caller must not hold the connection's mutex. */
static void leave(hf__relative *relative)
{
    hf__fair_mutex_lock(&door, HF_NEVER_US);
    DL_DELETE(living, relative);
    hf__fair_mutex_unlock(&door);
}

int hf__lineage_open(hf__relative *relative, const hf__sqlite_path *path, int64_t deadline_us, hf_error *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    int                   status;

    pthread_once(&once, watch_forks);
    status = enter(relative, deadline_us, err);
    if (status != HF_OK)
        return status;
    status = hf__conn_open(relative->conn, path, deadline_us, err);
    hf__fair_mutex_unlock(relative->turn);
    if (status != HF_OK)
        leave(relative);
    return status;
}

void hf__lineage_close(hf__relative *relative)
{
    hf__fair_mutex_lock(relative->turn, HF_NEVER_US);
    hf__conn_close(relative->conn);
    hf__fair_mutex_unlock(relative->turn);
    leave(relative);
}
