/* SPDX-License-Identifier: MIT */
/*
 * Yields the addresses of a list of hosts one by one, without blocking. A name is looked up when its turn comes, and a
 * slow lookup does not hold back the hosts after it.
 */
#ifndef HF_REDIS_ADDRESSES_H
#define HF_REDIS_ADDRESSES_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#include "stores/redis/net/endpoint.h"
#include "stores/redis/protocol/config.h"

typedef struct hf__address {
    struct sockaddr_storage socket;
    socklen_t               len;
    const char             *host;      /* its name in the list; NULL for a Unix socket */
    int64_t                 lookup_us; /* how long the lookup took */
    char                    text[400]; /* "host:port", "host:port (address)" or the socket path */
} hf__address;

typedef struct hf__addresses hf__addresses;

/* The arguments must outlive the result. Returns NULL if out of memory. */
hf__addresses *hf__addresses_new(const hf__redis_config *config, const hf__hosts *hosts);
void           hf__addresses_free(hf__addresses *addresses); /* abandons the lookups; NULL is allowed */

enum hf__address_result {
    HF__ADDRESS_NONE,
    HF__ADDRESS_FOUND,
    HF__ADDRESS_LOOKUP, /* a lookup has begun */
    HF__ADDRESS_FAILED, /* a lookup has failed; see `err` */
};

/* Returns the outcome of a finished lookup. If there is none and `proceed` is true, it goes on to the next address. */
enum hf__address_result hf__addresses_next(hf__addresses *addresses, bool proceed, hf__address *address, hf_error *err);

/* Whether there is an address or a host to go on to. */
bool hf__addresses_remain(const hf__addresses *addresses);

/* Returns the number of running lookups. If there are any, *fd becomes readable when the first of them finishes. */
size_t hf__addresses_lookups(const hf__addresses *addresses, int *fd);

/* Reports a running lookup as too slow. Returns false if there is none. */
bool hf__addresses_time_out(const hf__addresses *addresses, hf_error *err);

#endif
