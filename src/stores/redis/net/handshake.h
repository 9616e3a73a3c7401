/* SPDX-License-Identifier: MIT */
/*
 * The first commands on a connection, sent in one write: AUTH, SELECT, CLIENT SETNAME, INFO and TIME. Some errors
 * fail the connection with a remedy. Others are tolerated, such as an ACL that denies TIME or INFO.
 */
#ifndef HF_REDIS_HANDSHAKE_H
#define HF_REDIS_HANDSHAKE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>

#include "stores/redis/protocol/census.h"
#include "stores/redis/protocol/config.h"

#define HF__HANDSHAKE_MAX 8

/* What the handshake learned about the server. Unknown fields are empty or 0. */
typedef struct hf__server_info {
    char    run_id[48];
    char    version[32];    /* redis_version */
    char    valkey[32];     /* valkey_version: empty on Redis */
    bool    is_standalone;  /* neither a Sentinel nor a node of a cluster */
    bool    has_taken_name; /* CLIENT SETNAME has succeeded */
    bool    replica;
    char    eviction[32];    /* the maxmemory-policy, if the server may evict our keys */
    bool    hides_eviction;  /* the server has not said whether it may */
    bool    several_masters; /* other servers take writes too */
    int64_t uptime_s;
    bool    has_time;
    int64_t offset_us;     /* the server's clock minus hf__now_us() */
    int64_t round_trip_us; /* measured during the handshake */

    hf__census replicas;
} hf__server_info;

typedef struct hf__handshake {
    int              steps[HF__HANDSHAKE_MAX]; /* the commands sent, in order */
    size_t           sent, received;
    int64_t          sent_us;  /* set by the sender */
    char            *password; /* the password sent, or NULL */
    hf__server_info *info;
} hf__handshake;

/* Returns the commands in RESP, or NULL if out of memory. They contain the password, so the caller wipes them before
 * free(). After success, call hf__handshake_finish(), which is idempotent. */
char *hf__handshake_begin(hf__handshake *handshake, const hf__redis_config *config, hf__server_info *info, size_t *len);
void  hf__handshake_finish(hf__handshake *handshake);

/* Handles the next reply. Returns HF_OK, or a negative status if the server is unusable. */
[[nodiscard]] int hf__handshake_on_reply(hf__handshake *handshake, const hf__redis_config *config,
                                         const redisReply *reply, const char *address, hf_error *err);

bool hf__handshake_is_done(const hf__handshake *handshake);

#endif
