/* SPDX-License-Identifier: MIT */
/*
 * A fair queue for SQLite's write lock. SQLite has none: a client that finds the file locked sleeps and retries.
 * Under contention, lucky clients win and others starve.
 *
 * The first client that waits long creates a shared page with a futex, and all clients map it. After a write, a
 * client wakes the longest sleeper. That client has the turn, and retries quickly until it gets the lock. While any
 * client has waited long, new writers sleep before their first try.
 *
 * The page is advisory; only SQLite's lock excludes. Every sleep is bounded and every value in the page expires, so
 * a dead or stopped client causes only a short delay. Clients that do not know the page simply retry. So does
 * a build without a shared futex.
 *
 * The page is a file, accessed with pread() and pwrite(). The mapping serves only the futex. Touching it would raise
 * SIGBUS if the file was truncated or, on file systems such as btrfs, if the disk is full.
 */
#ifndef HF_STORES_SQLITE_WRITE_QUEUE_H
#define HF_STORES_SQLITE_WRITE_QUEUE_H

#include "stores/sql/sqlite/files/fifo.h"

/* Other processes write the page too, so its content is untrusted. */
typedef struct hf__write_queue_page {
    uint32_t owner;        /* the hf__write_queue.id of the client that has the turn */
    uint32_t turns;        /* number of turns so far; the futex word */
    int64_t  turn_us;      /* the turn expires then (hf__now_us), and any client may pass it on */
    int64_t  contended_us; /* until then, new writers sleep first */
} hf__write_queue_page;

typedef struct hf__write_queue {
    const hf__fifos       *fifos; /* NULL: not open yet; then this client only sleeps */
    const hf__sqlite_path *path;
    hf__write_queue_page  *mapped;      /* NULL: there is no page */
    int                    fd;          /* of the page */
    hf__write_queue_page   page;        /* as it was read last */
    int64_t                next_map_us; /* when to look for it again */
    int64_t                since_us;    /* when this client found the file locked */
    uint32_t               seen;        /* page.turns, when it last went to sleep */
    bool                   turn;        /* this client was woken */
    int                    tries;       /* since it was woken */
    uint32_t               id;
    unsigned               seed; /* of the jitter */
} hf__write_queue;

void hf__write_queue_open(hf__write_queue *queue, const hf__fifos *fifos, const hf__sqlite_path *path);
void hf__write_queue_close(hf__write_queue *queue);

/* The last client removes the page's file. A client that opens just then may keep the old page, and queue alone. */
void hf__write_queue_unlink(const hf__write_queue *queue);

/* Call before a write transaction. Yields to clients that have waited long. */
void hf__write_queue_enter(hf__write_queue *queue, int64_t deadline_us);

/* Sleeps after the file was found locked; `tries` counts the earlier calls. Returns false after the deadline. */
bool hf__write_queue_wait(hf__write_queue *queue, int tries, int64_t deadline_us);

/* Call after a write transaction, or after a failure to begin one. Wakes the next client. */
void hf__write_queue_leave(hf__write_queue *queue);

#endif
