/* SPDX-License-Identifier: MIT */
/*
 * What is said first on a connection, in one write: who we are (AUTH), which database (SELECT), a name for those who
 * look at CLIENT LIST, and questions about the server. And what its answers mean: which of them end the connection,
 * with which remedy, and what is only a pity (a server or an ACL that will not tell the time or INFO).
 */
#ifndef HF_REDIS_HANDSHAKE_H
#define HF_REDIS_HANDSHAKE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>

#include "stores/redis/protocol/config.h"

#define HF__HANDSHAKE_MAX 6

/* What a server said of itself in the hello. What it would not say is empty or 0. */
typedef struct hf__server_info {
    char    run_id[48];
    char    version[32]; /* redis_version */
    char    valkey[32];  /* valkey_version: empty on Redis */
    bool    replica;
    int64_t uptime_s;
    bool    has_time;
    int64_t offset_us;     /* its clock minus ours (hf__now_us) */
    int64_t round_trip_us; /* of the hello */
} hf__server_info;

typedef struct hf__handshake {
    int              steps[HF__HANDSHAKE_MAX]; /* what was asked, in this order */
    size_t           sent, received;
    int64_t          sent_us;  /* set by the sender */
    char            *password; /* that was sent; NULL: none */
    hf__server_info *info;
} hf__handshake;

/* The commands in RESP: malloc'ed, with the password in them, to be wiped. NULL: no memory. Else hf__hello_finish()
 * follows, which may be called again. */
char *hf__handshake_begin(hf__handshake *handshake, const hf__redis_config *config, hf__server_info *info, size_t *len);
void  hf__handshake_finish(hf__handshake *handshake);

/* Judges the next answer. HF_OK; < 0: this server will not do, and err says why. */
int hf__handshake_on_reply(hf__handshake *handshake, const hf__redis_config *config, const redisReply *reply,
                           const char *address, hf_error *err);

bool hf__handshake_is_done(const hf__handshake *handshake);

#endif
