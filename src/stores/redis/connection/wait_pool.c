/* SPDX-License-Identifier: MIT */
/* See lanes.h. */
#include "stores/redis/connection/wait_pool.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/error.h"

#define LANES_MAX 8

typedef struct lane {
    hf__multiplexer *mux;
    unsigned  busy;
} lane;

struct hf__lanes {
    const hf__redis_config *config;
    hf__endpoint                 *endpoint;
    const hf_store_env     *env;
    hf__event_loop               *loop;
    pthread_mutex_t         mutex; /* of the rest */
    size_t                  count;
    lane                    of[LANES_MAX];
};

int hf__lanes_open(hf__lanes **made, const hf__redis_config *config, hf__endpoint *endpoint, const hf_store_env *env,
                   hf__event_loop *loop, hf_error *err)
{
    hf__lanes *lanes = calloc(1, sizeof *lanes);

    *made = lanes;
    if (lanes == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for connections");
    lanes->config = config;
    lanes->endpoint = endpoint;
    lanes->env = env;
    lanes->loop = loop;
    pthread_mutex_init(&lanes->mutex, NULL);
    return HF_OK;
}

/* Without the mutex: completions give lanes back. Nobody takes one any more. */
void hf__lanes_end(hf__lanes *lanes)
{
    if (lanes == NULL)
        return;
    for (size_t i = 0; i < lanes->count; i++)
        hf__multiplexer_shutdown(lanes->of[i].mux);
}

void hf__lanes_close(hf__lanes *lanes)
{
    if (lanes == NULL)
        return;
    for (size_t i = 0; i < lanes->count; i++)
        hf__multiplexer_free(lanes->of[i].mux);
    pthread_mutex_destroy(&lanes->mutex);
    free(lanes);
}

/* Under the mutex. */
static lane *least_busy(hf__lanes *lanes)
{
    lane *best = NULL;

    for (size_t i = 0; i < lanes->count; i++)
        if (best == NULL || lanes->of[i].busy < best->busy)
            best = &lanes->of[i];
    return best;
}

hf__multiplexer *hf__lanes_take(hf__lanes *lanes)
{
    lane     *one;
    hf__multiplexer *mux = NULL;

    pthread_mutex_lock(&lanes->mutex);
    one = least_busy(lanes);
    if ((one == NULL || one->busy > 0) && lanes->count < LANES_MAX &&
        hf__multiplexer_new_lazy(&mux, lanes->config, lanes->endpoint, lanes->env, lanes->loop, NULL) == HF_OK) {
        one = &lanes->of[lanes->count++];
        one->mux = mux;
    }
    if (one != NULL)
        one->busy++;
    pthread_mutex_unlock(&lanes->mutex);
    return one != NULL ? one->mux : NULL;
}

void hf__lanes_give(hf__lanes *lanes, const hf__multiplexer *mux)
{
    pthread_mutex_lock(&lanes->mutex);
    for (size_t i = 0; i < lanes->count; i++)
        lanes->of[i].busy -= lanes->of[i].mux == mux;
    pthread_mutex_unlock(&lanes->mutex);
}

void hf__lanes_leave(hf__lanes *lanes, const hf_error *why)
{
    if (lanes == NULL)
        return;
    pthread_mutex_lock(&lanes->mutex);
    for (size_t i = 0; i < lanes->count; i++)
        hf__multiplexer_switch_server(lanes->of[i].mux, why);
    pthread_mutex_unlock(&lanes->mutex);
}
