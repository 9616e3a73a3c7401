/* SPDX-License-Identifier: MIT */
/* See pool.h. The mutex is a leaf. */
#include "serve/pool.h"

#include <pthread.h>
#include <stddef.h>
#include <utlist.h>

#define IDLE_MAX 4
#define STACK_BYTES ((size_t)1 << 20) /* musl's default is too small for the stores' drivers */

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t  queued = PTHREAD_COND_INITIALIZER;
static struct task    *queue;
static int             idle; /* threads that wait, less the tasks in the queue */

/* Returns NULL if the thread should end. */
static struct task *next_task(void)
{
    struct task *task = NULL;

    pthread_mutex_lock(&mutex);
    if (idle < IDLE_MAX) {
        for (idle++; queue == NULL;)
            pthread_cond_wait(&queued, &mutex);
        task = queue;
        queue = task->next;
    }
    pthread_mutex_unlock(&mutex);
    return task;
}

static void *run_tasks(void *first)
{
    for (struct task *task = first; task != NULL; task = next_task())
        task->run(task);
    return NULL;
}

static bool start_thread(struct task *task)
{
    pthread_attr_t attributes;
    pthread_t      thread;

    pthread_attr_init(&attributes);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    bool started = pthread_create(&thread, &attributes, run_tasks, task) == 0;
    pthread_attr_destroy(&attributes);
    return started;
}

bool pool_start(struct task *task)
{
    pthread_mutex_lock(&mutex);
    bool has_thread = idle > 0;
    if (has_thread) {
        idle--;
        LL_APPEND(queue, task);
    }
    pthread_mutex_unlock(&mutex);
    return has_thread ? pthread_cond_signal(&queued) == 0 : start_thread(task);
}
