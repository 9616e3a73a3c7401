/* SPDX-License-Identifier: MIT */
/* See fork_lock.h. */
#include "stores/shared/database/driver/fork_lock.h"

#include <pthread.h>

static pthread_mutex_t fork_lock = PTHREAD_MUTEX_INITIALIZER;

static void lock(void)
{
    pthread_mutex_lock(&fork_lock);
}

void hf__db_fork_unlock(void)
{
    pthread_mutex_unlock(&fork_lock);
}

static void register_handlers(void)
{
    pthread_atfork(lock, hf__db_fork_unlock, hf__db_fork_unlock);
}

void hf__db_fork_lock(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, register_handlers);
    lock();
}
