/* SPDX-License-Identifier: MIT */
/*
 * Threads as lock owners, and the library's background threads.
 *
 * A thread that takes a lock gets a record, which shows whether the thread has ended. Unlike a system thread id, the
 * record's number is never reused in the process. Background threads block all signals, so the program's handlers
 * never run on them.
 */
#ifndef HF_BASE_THREAD_H
#define HF_BASE_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/os/thread.h"

typedef struct hf__thread hf__thread;

/* Returns a number that is unique in this process. It identifies a thread or a handle as an owner. */
uint64_t hf__owner_number(void);

/* Returns the calling thread's record, created on first use, or NULL if out of memory. Takes no reference. */
hf__thread *hf__thread_self(void);

uint64_t hf__thread_number(const hf__thread *thread);
bool     hf__thread_ended(const hf__thread *thread);

/* A reference keeps the record valid after the thread has ended. */
hf__thread *hf__thread_ref(hf__thread *thread);
void        hf__thread_unref(hf__thread *thread);

/* Starts a background thread. Returns 0 or an errno. */
int hf__thread_start(pthread_t *thread, void *(*run)(void *), void *arg, const char *name);

/* Waits on a condition variable of hf__cond_init(), until a time of hf__now_us(). Its own clock stops during a suspend,
 * so one wait lasts at most HF_WAIT_SLICE_MS. Callers must expect early returns. */
#define HF_WAIT_SLICE_MS 2500
void hf__cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex, int64_t until_us);

#endif
