/* SPDX-License-Identifier: MIT */
/*
 * Notification by named locks. Each claim's connection holds a named lock until the claim leaves or the connection
 * dies. A listener blocks in GET_LOCK on the named lock of a waiter's predecessor.
 *
 * A client has at most two listeners, each with a thread and a connection. While it blocks, a listener holds no lock
 * that anyone waits for, so listeners cannot deadlock. If a claim outlives its named lock because its connection was
 * lost, the waiter polls.
 *
 * The server logs a connection that is closed during a login or a statement. So a listener that is no longer needed
 * finishes its login, and ends its GET_LOCK with KILL QUERY on a connection of the pool.
 *
 * A release does not wait for the reply to RELEASE_LOCK, because its delete is committed by then. The client reads that
 * reply before the connection's next use. A group releases the claims of any connection, or lets them take their
 * permits. The connection that holds a named lock then releases it with its next group.
 *
 * A waiter also polls if the holder has acquired over its eighth or a later connection, as it may with connections=8.
 *
 * It polls too on Galera, behind a proxy that moves a client between the server's connections, if the lock is held
 * through a token, and if its client already waits for two other locks. After a break, the waiters may need a third of
 * their lease to notice that the lock is free.
 */
#ifndef HF_STORES_MYSQL_NAMED_LOCK_NOTIFY_H
#define HF_STORES_MYSQL_NAMED_LOCK_NOTIFY_H

#include "base/os/wakeup.h"
#include "stores/sql/mysql/connect.h"
#include "stores/sql/server/client/state.h"
#include "stores/sql/server/locks/notify.h"

#define HF__MY_LISTENERS_MAX 2

struct hf__my_notify;

typedef struct hf__my_listener {
    hf__my_conn conn;                     /* comes first; this and the next two belong to the thread */
    int64_t     give_up_us;               /* of a wait that was stopped; 0: it was not */
    char        tag[HF__NAMED_LOCK_SIZE]; /* a named lock that identifies the listener's session while it blocks */
    struct hf__my_notify *notify;
    pthread_t             thread;
    hf_id                 waiter; /* this and the flags are guarded by the waiters' mutex */
    bool                  logs_in, busy;
    hf__wakeup            stopped; /* cancels the current wait */
} hf__my_listener;

typedef struct hf__my_notify {
    hf__db         *db;
    pthread_cond_t  work, logged_in; /* with the waiters' mutex */
    bool            closing;
    hf__my_listener listeners[HF__MY_LISTENERS_MAX];
    size_t          started;     /* the first so many listeners have a thread */
    char            reason[200]; /* why named locks are unusable; "" if they work */
} hf__my_notify;

extern const hf__db_notifier hf__mysql_notifier;

/* Tests whether named locks work on this server, and records the reason if they do not. */
[[nodiscard]] int hf__my_notify_probe(hf__my_notify *notify, hf__db *db, int64_t deadline_us, hf_error *err);

#endif
