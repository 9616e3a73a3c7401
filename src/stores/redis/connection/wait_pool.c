/* SPDX-License-Identifier: MIT */
/* Connections for WAIT. See wait_pool.h. */
#include "stores/redis/connection/wait_pool.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/error.h"

#define POOL_MAX 8

typedef struct pool_entry {
    hf__multiplexer *mux;
    unsigned         busy;
} pool_entry;

struct hf__wait_pool {
    const hf__redis_config *config;
    hf__endpoint           *endpoint;
    const hf_store_env     *env;
    hf__event_loop         *loop;
    pthread_mutex_t         mutex; /* guards the fields below */
    bool                    closing;
    size_t                  count;
    pool_entry              entries[POOL_MAX];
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

/* Runs without the mutex, because completions call hf__wait_pool_put(). No entry is added any more. */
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

/* The caller holds the mutex. */
static pool_entry *min_busy(hf__wait_pool *pool)
{
    pool_entry *best = NULL;

    for (size_t i = 0; i < pool->count; i++)
        if (best == NULL || pool->entries[i].busy < best->busy)
            best = &pool->entries[i];
    return best;
}

hf__multiplexer *hf__wait_pool_get(hf__wait_pool *pool)
{
    pool_entry      *entry;
    hf__multiplexer *mux = NULL;

    pthread_mutex_lock(&pool->mutex);
    entry = min_busy(pool);
    if ((entry == NULL || entry->busy > 0) && pool->count < POOL_MAX && !pool->closing &&
        hf__multiplexer_new_lazy(&mux, pool->config, pool->endpoint, pool->env, pool->loop, NULL) == HF_OK) {
        entry = &pool->entries[pool->count++];
        entry->mux = mux;
    }
    if (entry != NULL)
        entry->busy++;
    pthread_mutex_unlock(&pool->mutex);
    return entry != NULL ? entry->mux : NULL;
}

void hf__wait_pool_put(hf__wait_pool *pool, const hf__multiplexer *mux)
{
    pthread_mutex_lock(&pool->mutex);
    for (size_t i = 0; i < pool->count; i++)
        pool->entries[i].busy -= pool->entries[i].mux == mux;
    pthread_mutex_unlock(&pool->mutex);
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
