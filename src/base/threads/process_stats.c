/* SPDX-License-Identifier: MIT */
#include "base/threads/process_stats.h"

#include <pthread.h>
#include <string.h>

static pthread_mutex_t   mutex = PTHREAD_MUTEX_INITIALIZER;
static hf__process_stats stats;

static void lock(void)
{
    pthread_mutex_lock(&mutex);
}

/* Otherwise a sum over the processes would count the parent's work once more for each child. */
static void reset_in_child(void)
{
    memset(&stats, 0, sizeof stats);
    hf__process_stats_unlock();
}

static void watch_forks(void)
{
    pthread_atfork(lock, hf__process_stats_unlock, reset_in_child);
}

hf__process_stats *hf__process_stats_lock(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, watch_forks);
    lock();
    return &stats;
}

void hf__process_stats_unlock(void)
{
    pthread_mutex_unlock(&mutex);
}
