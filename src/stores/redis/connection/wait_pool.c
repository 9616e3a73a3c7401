/* SPDX-License-Identifier: MIT */
/* Connections for WAIT. See wait_pool.h. */
#include "stores/redis/connection/wait_pool.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/time/clock.h"

#define POOL_MAX 8

struct hf__wait_pool {
    const hf__redis_config *config;
    hf__endpoint           *endpoint;
    const hf_store_env     *env;
    hf__event_loop         *loop;
    pthread_mutex_t         mutex; /* guards the fields below */
    bool                    closing;
    size_t                  count;
    hf__wait_entry          entries[POOL_MAX];
};

int hf__wait_pool_open(hf__wait_pool **made, const hf__redis_config *config, hf__endpoint *endpoint,
                       const hf_store_env *env, hf__event_loop *loop, hf_error *err)
{
    hf__wait_pool *pool = calloc(1, sizeof *pool);

    *made = pool;
    if (pool == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for connections");
    pool->config = config;
    pool->endpoint = endpoint;
    pool->env = env;
    pool->loop = loop;
    pthread_mutex_init(&pool->mutex, NULL);
    return HF_OK;
}

/* Runs without the mutex, because completions may ask for an entry. No entry is added any more. */
void hf__wait_pool_shutdown(hf__wait_pool *pool)
{
    if (pool == NULL)
        return;
    pthread_mutex_lock(&pool->mutex);
    pool->closing = true;
    pthread_mutex_unlock(&pool->mutex);
    for (size_t i = 0; i < pool->count; i++)
        hf__multiplexer_shutdown(pool->entries[i].mux);
}

void hf__wait_pool_close(hf__wait_pool *pool)
{
    if (pool == NULL)
        return;
    for (size_t i = 0; i < pool->count; i++)
        hf__multiplexer_free(pool->entries[i].mux);
    pthread_mutex_destroy(&pool->mutex);
    free(pool);
}

/* Returns the first idle entry, or else the one with the oldest batch. The caller holds the mutex. */
static hf__wait_entry *best_entry(hf__wait_pool *pool)
{
    hf__wait_entry *best = NULL;

    for (hf__wait_entry *entry = pool->entries; entry < pool->entries + pool->count; entry++) {
        if (atomic_load(&entry->users) == 0)
            return entry;
        if (best == NULL || atomic_load(&entry->begun_us) < atomic_load(&best->begun_us))
            best = entry;
    }
    return best;
}

/* Returns NULL if the pool cannot grow. The caller holds the mutex. */
static hf__wait_entry *add_entry(hf__wait_pool *pool)
{
    hf__multiplexer *mux;

    if (pool->count == POOL_MAX || pool->closing ||
        hf__multiplexer_new_lazy(&mux, pool->config, pool->endpoint, pool->env, pool->loop, NULL) != HF_OK)
        return NULL;
    pool->entries[pool->count] =
        (hf__wait_entry){.mux = mux, .config = pool->config, .endpoint = pool->endpoint, .begun_us = hf__now_us()};
    return &pool->entries[pool->count++];
}

hf__wait_entry *hf__wait_pool_get(hf__wait_pool *pool)
{
    pthread_mutex_lock(&pool->mutex);
    hf__wait_entry *entry = best_entry(pool);
    hf__wait_entry *added = entry == NULL || atomic_load(&entry->users) > 0 ? add_entry(pool) : NULL;
    if (added != NULL)
        entry = added;
    if (entry != NULL)
        atomic_fetch_add(&entry->users, 1);
    pthread_mutex_unlock(&pool->mutex);
    return entry;
}

void hf__wait_entry_begin_batch(hf__wait_entry *entry)
{
    atomic_fetch_add(&entry->users, 1);
    atomic_store(&entry->begun_us, hf__now_us());
}

void hf__wait_entry_put(hf__wait_entry *entry)
{
    atomic_fetch_sub(&entry->users, 1);
}

void hf__wait_pool_switch_server(hf__wait_pool *pool, const hf_error *cause)
{
    if (pool == NULL)
        return;
    pthread_mutex_lock(&pool->mutex);
    for (size_t i = 0; i < pool->count; i++)
        hf__multiplexer_switch_server(pool->entries[i].mux, cause);
    pthread_mutex_unlock(&pool->mutex);
}
