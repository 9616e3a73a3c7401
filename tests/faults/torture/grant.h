/* SPDX-License-Identifier: MIT */
/* One grant of a worker thread, from acquire to release, and the records that it adds to the log. */
#ifndef HF_TORTURE_GRANT_H
#define HF_TORTURE_GRANT_H

#include <pthread.h>

#include "record.h"
#include "run.h"

/* A lock handle, and the time of its last lost callback. */
typedef struct handle {
    hf_lock     *lock;
    atomic_llong notified_us;
} handle;

/* The lost callback. Its argument is the handle. */
void handle_on_lost(hf_lock *lock, void *arg);

/* For a grant that has no time left and is not yet released. Counts a violation if its callback does not come. */
void handle_await_callback(const run *r, handle *h);

/* The handles of one name: with a fixed lease and with the watchdog's. */
typedef struct handles {
    handle exclusive[2];
    handle shared[2];
    handle counted[2][3]; /* weights 1 to 3 */
} handles;

typedef struct worker {
    const run *run;
    hf_client *client;
    int        slot;
    int        log;
    int        first; /* the index of the first name of its set; its other indexes count from there */
    int        counters[NAMES];
    handles    handles[NAMES];
    hf_lock   *pair[2][2]; /* one in each order: they must not deadlock */
    uint64_t   rng;
    uint64_t   owner;
    int64_t    asked_us; /* when the last acquire began */
    pthread_t  thread;
    int        result;
} worker;

/* A grant that a worker holds. */
typedef struct held_grant {
    handle *handle;
    record  enter;
    int64_t deadline_us;
    bool    lost;
} held_grant;

/* Acquires with a random wait. Resets the callback times of the handles in the NULL-terminated list `notified`. */
int grant_acquire(worker *w, hf_lock *lock, handle *const notified[], int name, hf_grant *grant);

/*
 * The steps of a grant, in order. grant_begin() fills *h; `flags` become the value of its RECORD_ENTER.
 * grant_enter() logs the entry. grant_leave() logs the exit and returns its time. grant_release() releases and logs
 * the result.
 */
void    grant_begin(worker *w, held_grant *h, handle *lock, int name, int mode, const hf_grant *grant, int flags);
void    grant_enter(worker *w, held_grant *h);
int64_t grant_leave(worker *w, const held_grant *h);
void    grant_release(worker *w, held_grant *h);
/* Logs the result for one member of a set that was released as a whole. */
void    grant_released(worker *w, held_grant *h, int status);

/* Returns the time left of the grant. Logs a later deadline or a loss. */
int64_t grant_poll(worker *w, held_grant *h);

/* Both hold the grant for a random time. grant_use() also increments the guarded counter. */
void grant_hold(worker *w, held_grant *h);
void grant_use(worker *w, held_grant *h);

/* Counts and prints a result that the header does not allow. */
void unexpected_result(worker *w, const char *what, int status);

#endif
