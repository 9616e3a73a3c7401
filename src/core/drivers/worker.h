/* SPDX-License-Identifier: MIT */
/*
 * The worker drives non-blocking acquires and releases, and queues their results for hf_dispatch(). It also wakes
 * the acquires whose stop is requested. Its thread starts with the first such operation or stoppable acquire.
 */
#ifndef HF_CORE_WORKER_H
#define HF_CORE_WORKER_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "core/client/worker_state.h"

struct hf__bounds;
struct hf__op;
struct hf__result;

void    hf__worker_init(hf__worker *worker, struct hf_client *client);
void    hf__worker_finish(hf__worker *worker);
int64_t hf__worker_step(void *client);

/* Call before an acquire with a stop. Returns HF_OK, HF_ECLOSED or HF_EEXHAUSTED. */
[[nodiscard]] int hf__worker_listen_for_stops(hf_client *client, hf_error *err);

/* Cancels the operations of a handle that is about to be freed, and waits for them. Their `done` is not called. */
void hf__worker_cancel(struct hf_lock *lock);

/* Implements hf_free_start(). Returns false if the client is closed, and has then done nothing. */
bool hf__worker_drop(struct hf_lock *lock);

/* For an operation that another thread drives. hf_close() waits until its outcome is posted. */
[[nodiscard]] int hf__worker_reserve(struct hf__op **op, hf_lock *lock, hf_done_fn *done, void *arg);
void              hf__worker_post(struct hf__op *op, int status, const hf_error *err);
void              hf__worker_post_grant(struct hf__op *op, const hf_grant *grant);

/* The first requests of several parts of one client, which share a message to its store (contract 36). */
typedef struct hf__bundle {
    hf_client         *client;
    size_t             count;
    struct hf_request *requests[HF_SET_MAX];
} hf__bundle;

/* Begins the requests that the parts have added. The parts may have ended when it returns. */
void hf__worker_send_bundle(hf__bundle *bundle);

/* These begin a part of a larger operation. Its `next` runs on the worker's thread with no mutex held, and not in
 * hf_dispatch(). They return HF_OK, or HF_ECLOSED or HF_EEXHAUSTED: then `next` is not called. A part adds its first
 * request to `bundle`, unless that is NULL. */
[[nodiscard]] int hf__worker_part_acquire(hf_lock *lock, int64_t wait_ms, bool by_handle,
                                          const struct hf__bounds *bounds, hf__bundle *bundle, hf_done_fn *next,
                                          void *arg);
[[nodiscard]] int hf__worker_part_release(hf_lock *lock, int64_t bound_us, hf__bundle *bundle, hf_done_fn *next,
                                          void *arg);
[[nodiscard]] int hf__worker_part_pause(hf_lock *lock, int64_t until_us, hf_done_fn *next, void *arg);

static inline const char *hf__worker_start_failure(int status)
{
    return status == HF_ECLOSED ? "the client was closed" : "out of memory, threads or descriptors";
}

/* These implement the non-blocking functions for valid arguments. A release with a result, which it takes over, is
 * hf_complete_start(). */
[[nodiscard]] int hf__worker_acquire(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_done_fn *done, void *arg);
[[nodiscard]] int hf__worker_release(hf_lock *lock, struct hf__result *result, hf_done_fn *done, void *arg);
[[nodiscard]] int hf__worker_downgrade(hf_lock *lock, hf_done_fn *done, void *arg);
int               hf__worker_fd(hf_client *client);
int               hf__worker_io_fd(hf_client *client);
int               hf__worker_dispatch(hf_client *client);

#endif
