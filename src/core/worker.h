/* SPDX-License-Identifier: MIT */
/*
 * The worker drives non-blocking acquires and releases, and queues their results for hf_dispatch(). Its thread
 * starts with the first such operation.
 */
#ifndef HF_CORE_WORKER_H
#define HF_CORE_WORKER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/heap.h"
#include "base/loop.h"

struct hf_client;
struct hf_lock;
struct hf__op;

typedef struct hf__worker {
    hf__loop loop;

    /* Under the client's mutex. */
    struct hf__op *ready;   /* to be stepped */
    struct hf__op *done;    /* for hf_dispatch */
    hf__heap       timers;  /* sleeping operations */
    unsigned       pending; /* begun and not done */
    int            fd;      /* the eventfd of hf_fd(); -1: not created yet */
} hf__worker;

void    hf__worker_init(hf__worker *worker, struct hf_client *client);
void    hf__worker_finish(hf__worker *worker);
int64_t hf__worker_step(void *client);

/* Cancels the operations of a handle that is about to be freed, and waits for them. Their `done` is not called. */
void hf__worker_cancel(struct hf_lock *lock);

#endif
