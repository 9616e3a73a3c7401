/* SPDX-License-Identifier: MIT */
/*
 * Splits a Redlock URL into one URL per server.
 *
 *      redlock://[user[:password]@]h1[:port],h2,h3[/db][?option=...]
 *
 * Each host is a separate server. ?server= adds a server that needs another scheme, password or option. Its value is
 * a percent-encoded redis:, rediss: or redis+unix: URL. It may be repeated, with or without hosts. Each server
 * inherits the options that it does not set (layout, prefix, password, ...). durable, fence and max-lease apply to
 * the Redlock as a whole.
 */
#ifndef HF_STORES_REDLOCK_URLS_H
#define HF_STORES_REDLOCK_URLS_H

#include <stddef.h>

#include <holdfast/store.h>

#include "stores/redis/redlock_server.h"

typedef struct hf__redlock_options {
    bool    durable, fenced;
    int64_t max_lease_ms;
} hf__redlock_options;

/* Reads the options of the Redlock as a whole. The servers check the others. */
[[nodiscard]] int hf__redlock_options_read(hf__redlock_options *options, const hf_url *url, hf_error *err);

typedef struct hf__urls {
    size_t count;
    hf_url list[HF__REDLOCK_SERVERS_MAX];
} hf__urls;

/* Returns HF_OK, HF_EINVALID or HF_EEXHAUSTED. Always call hf__urls_finish() afterwards. */
[[nodiscard]] int hf__urls_read(hf__urls *urls, const hf_url *url, hf_error *err);
void              hf__urls_finish(hf__urls *urls);

#endif
