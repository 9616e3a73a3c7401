/* SPDX-License-Identifier: MIT */
/* The router for one server. The URL gives its address, or Sentinels do. */
#ifndef HF_REDIS_SINGLE_H
#define HF_REDIS_SINGLE_H

#include "stores/redis/connection/client_info.h"
#include "stores/redis/routing/router.h"
#include "stores/redis/sentinel/sentinel.h"

typedef struct hf__single {
    hf__router       base;
    hf__node         node;
    hf__sentinel    *sentinel;    /* NULL if the URL gives the address */
    hf__client_info *client_info; /* written again after a failover */
} hf__single;

/* Connects, blocking until deadline_us at most. If deadline_us is 0, the first command connects instead. `single` must
 * be zeroed, and the arguments must outlive it. A failure leaves nothing to clean up. */
[[nodiscard]] int hf__single_open(hf__single *single, const hf__redis_config *config, const hf_store_env *env,
                                  hf__event_loop *loop, hf__client_info *client_info, int64_t deadline_us,
                                  hf_error *err);

#endif
