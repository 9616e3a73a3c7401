/* SPDX-License-Identifier: MIT */
/*
 * Runs the user's lost callbacks one at a time, on a thread that starts with the first handle that has a callback.
 * Releasing a grant cancels its queued callback, and waits for one that is running.
 */
#ifndef HF_CORE_CALLBACKS_H
#define HF_CORE_CALLBACKS_H

#include <pthread.h>
#include <stdbool.h>

struct hf_client;
struct hf_lock;
struct hf__held_grant;
struct hf__callback;

typedef struct hf__callbacks {
    struct hf__callback         *queue;
    const struct hf_lock        *running_lock; /* the handle whose callback is running */
    const struct hf__held_grant *running_grant;
    pthread_t                    thread;
    pthread_cond_t               changed;
    bool                         started, stop;
} hf__callbacks;

void hf__callbacks_init(hf__callbacks *callbacks);
void hf__callbacks_finish(struct hf_client *client);

/* Under the mutex. Starts the thread if needed. Returns 0 or an errno. */
int hf__callbacks_start(struct hf_client *client);

/* Under the mutex. Queues the handle's callback, if it has one. */
void hf__callbacks_queue(struct hf_lock *lock, struct hf__held_grant *held);

/* Under the mutex, which it may unlock to wait. Cancels the queued callbacks of this grant and handle (NULL matches
 * any). Waits for a running callback, unless it is called from that callback. */
void hf__callbacks_cancel(struct hf_client *client, const struct hf__held_grant *held, const struct hf_lock *lock);

/* Runs the queued callbacks of a client without threads. Returns true if there were any. */
bool hf__callbacks_step(struct hf_client *client);

#endif
