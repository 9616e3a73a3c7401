/* SPDX-License-Identifier: MIT */
/*
 * One client's pool of database connections. Threads wait for one in FIFO order, until their deadline. A thread
 * closes a connection that has failed, and its next user reopens it. After a failed login, the pool makes do with its
 * open connections for a while, because the server may be full.
 */
#ifndef HF_STORES_DATABASE_POOL_H
#define HF_STORES_DATABASE_POOL_H

#include <pthread.h>
#include <stdatomic.h>

#include "stores/sql/server/driver/driver.h"

#define HF__POOL_SIZE 4 /* the default */
#define HF__POOL_SIZE_MAX 32
#define HF__POOL_ANY (-1)

typedef struct hf__db_conn {
    int             number;
    bool            taken;
    unsigned        name;        /* of the wish that took it */
    bool            polls;       /* of that wish too */
    atomic_bool     open;        /* only the thread that took the connection changes it */
    void           *native;      /* the driver's state. This and the following fields belong to that thread */
    hf__error_class error_class; /* of the last round trip */
    bool            in_doubt;    /* the last batch was resent, and its first copy may still arrive */
    int64_t         heard_us;    /* when the server last replied */
    int64_t         checked_us;  /* when it was opened, or a listing last asked whether its server is read-only */
    bool            patient;     /* until it is returned: each reply moves the deadline (contract 25) */
    bool            attempts;    /* until it is returned: see hf__db_last_send_us() */
    int             stop_fd;     /* until it is returned: becomes readable to cancel a wait; 0: none */

    struct hf__db_opening *opening; /* a thread that connects (opening.h); NULL: none */
} hf__db_conn;

typedef struct hf__pool_wish {
    int      number; /* of the connection, or HF__POOL_ANY */
    bool     urgent; /* served before the others */
    unsigned name;   /* the hash of a lock's name, or 0. One name, which may be blocked, never gets all connections */
    bool     last;   /* prefers the last open connection. New claims take the first, whose release needs it on MySQL */
    bool     polls;  /* a poll is no reason to open a further connection, neither for itself nor for the next caller */
    bool     renews; /* a renewal must not wait for a login if an open connection becomes free sooner */
} hf__pool_wish;

struct hf__pool_waiter;

typedef struct hf__pool {
    const hf__driver       *driver;
    pthread_mutex_t         mutex; /* guards `taken`, `name`, `polls` and the members below; never held during I/O */
    hf__db_conn             conns[HF__POOL_SIZE_MAX];
    int                     size;
    struct hf__pool_waiter *waiters;
    bool                    borrowed; /* a borrower has the first connection, or waits for it */
    int64_t                 full_until_us;
} hf__pool;

bool hf__pool_init(hf__pool *pool, const hf__driver *driver, int size);

/* Closes the connections. The pool must no longer be in use. */
void hf__pool_finish(hf__pool *pool);

/* Takes a connection, preferably an open one. Returns NULL on timeout. */
hf__db_conn *hf__pool_take(hf__pool *pool, hf__pool_wish wish, int64_t until_us);
void         hf__pool_return(hf__pool *pool, hf__db_conn *conn);

/* Gives the closed connection back for an open one, if one becomes free in time. Returns the caller's connection. */
hf__db_conn *hf__pool_trade(hf__pool *pool, hf__db_conn *closed, int64_t until_us);

/* Whether the connection with this number, or any, is free for a wish with this name at this moment. A poll does not
 * count as a use. */
bool hf__pool_has_free(hf__pool *pool, int number, unsigned name);
bool hf__pool_has_open(const hf__pool *pool);

/* For a while after a failed login, and as long as a connection is open, the pool is *full*. A wish for any connection
 * then gets only an open one. */
void hf__pool_note_failed_login(hf__pool *pool);
bool hf__pool_is_full(hf__pool *pool);

/* Takes the first connection for a moment of background work. A caller that arrives meanwhile waits briefly for it
 * before it opens another. Only one thread may borrow. Returns NULL on timeout. */
hf__db_conn *hf__pool_borrow(hf__pool *pool, int64_t until_us);
void         hf__pool_return_borrowed(hf__pool *pool);

/* Moves the open connection `spare`, which is not in the pool, into `conn` if that is closed. */
void hf__pool_adopt(hf__pool *pool, hf__db_conn *conn, hf__db_conn *spare);

/* Closes the connection. */
void hf__pool_close_conn(hf__pool *pool, hf__db_conn *conn);

#endif
