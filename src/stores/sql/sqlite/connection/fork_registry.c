/* SPDX-License-Identifier: MIT */
/* The connections that a forked child would inherit. */
#include "stores/sql/sqlite/connection/fork_registry.h"

#include <pthread.h>
#include <utlist.h>

#include "base/error.h"
#include "base/time/clock.h"

#define FORK_WAIT_MS 2000 /* for all busy connections; after a timeout the child cannot use SQLite */

/* Guards the lists. fork() holds it while it waits for the connections' mutexes, so a thread that holds one of those
 * must not wait for it. It has a deadline because a signal handler may fork on the thread that holds it. */
static hf__fair_mutex     fork_lock;
static _Thread_local bool has_fork_lock; /* by the fork in progress */
static hf__fork_entry    *open_conns;
static hf__fork_entry    *inherited;       /* in a forked child: the parent's connections */
static bool               forked_mid_call; /* forked during a call: SQLite's state may be inconsistent */

static void before_fork(void)
{
    int64_t         until_us = hf__after_ms(hf__now_us(), FORK_WAIT_MS);
    hf__fork_entry *entry;

    has_fork_lock = hf__fair_mutex_lock(&fork_lock, until_us);
    if (!has_fork_lock)
        return;
    DL_FOREACH (open_conns, entry)
        entry->taken = hf__fair_mutex_lock(entry->mutex, until_us);
}

static void in_parent(void)
{
    hf__fork_entry *entry;

    if (!has_fork_lock)
        return;
    DL_FOREACH (open_conns, entry)
        if (entry->taken)
            hf__fair_mutex_unlock(entry->mutex);
    hf__fair_mutex_unlock(&fork_lock);
}

/* Only records the state, because the child may be restricted to exec. If the fork lock was not taken, the lists may
 * be inconsistent and are never read again. */
static void in_child(void)
{
    hf__fork_entry *entry;

    hf__fair_mutex_init(&fork_lock);
    forked_mid_call = forked_mid_call || !has_fork_lock;
    if (!has_fork_lock)
        return;
    DL_FOREACH (open_conns, entry)
        forked_mid_call = forked_mid_call || !entry->taken;
    DL_CONCAT(inherited, open_conns);
    open_conns = NULL;
}

static void install_fork_handlers(void)
{
    hf__fair_mutex_init(&fork_lock);
    pthread_atfork(before_fork, in_parent, in_child);
}

/* Closes the inherited connections; the caller holds the fork lock. The parent still uses the WAL, so there is no
 * checkpoint and no removal. Closing is harmless: this process never held the file locks, and its descriptors are
 * copies. The connections' mutexes stay locked. */
static int close_inherited(hf_error *err)
{
    hf__fork_entry *entry, *next;

    if (forked_mid_call)
        return hf__fail(err, HF_EREFUSED,
                        "this process was forked while a thread was inside the embedded store; exec a program, or open "
                        "the store after the fork only");
    DL_FOREACH_SAFE (inherited, entry, next) {
        DL_DELETE(inherited, entry);
        if (entry->conn->db != NULL) /* NULL: closed, but not yet unregistered at the fork */
            sqlite3_db_config(entry->conn->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, (int *)NULL);
        hf__conn_close(entry->conn);
    }
    return HF_OK;
}

static int add_entry(hf__fork_entry *fork_entry, int64_t deadline_us, hf_error *err)
{
    int status;

    if (!hf__fair_mutex_lock(&fork_lock, deadline_us))
        return hf__fail(err, HF_EUNREACHABLE,
                        "a fork in another thread waits for a call that is inside the embedded store; another process "
                        "may hold the file's write lock and be stopped");
    status = close_inherited(err);
    if (status == HF_OK) {
        hf__fair_mutex_lock(fork_entry->mutex, deadline_us); /* new, so it is free */
        DL_APPEND(open_conns, fork_entry);
    }
    hf__fair_mutex_unlock(&fork_lock);
    return status;
}

/* The caller must not hold the connection's mutex. */
static void remove_entry(hf__fork_entry *fork_entry)
{
    hf__fair_mutex_lock(&fork_lock, HF_NEVER_US);
    DL_DELETE(open_conns, fork_entry);
    hf__fair_mutex_unlock(&fork_lock);
}

int hf__fork_registry_open(hf__fork_entry *fork_entry, const hf__sqlite_path *path, int64_t deadline_us, hf_error *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    int                   status;

    pthread_once(&once, install_fork_handlers);
    status = add_entry(fork_entry, deadline_us, err);
    if (status != HF_OK)
        return status;
    status = hf__conn_open(fork_entry->conn, path, deadline_us, err);
    hf__fair_mutex_unlock(fork_entry->mutex);
    if (status != HF_OK)
        remove_entry(fork_entry);
    return status;
}

void hf__fork_registry_close(hf__fork_entry *fork_entry)
{
    hf__fair_mutex_lock(fork_entry->mutex, HF_NEVER_US);
    hf__conn_close(fork_entry->conn);
    hf__fair_mutex_unlock(fork_entry->mutex);
    remove_entry(fork_entry);
}
