/* SPDX-License-Identifier: MIT */
/*
 * A Redis cluster hashes keys into 16,384 slots and assigns these to its masters. This module computes a key's slot,
 * and parses CLUSTER SLOTS and redirections. It does no I/O.
 */
#ifndef HF_REDIS_SLOTS_H
#define HF_REDIS_SLOTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>

#include "stores/redis/protocol/config.h"

#define HF__SLOTS 16384
#define HF__SLOTS_NODES_MAX 1000 /* the maximum size of a cluster */

/* Returns the part of a key that is hashed: the text between the first "{" and the next "}" if that is not empty,
 * and otherwise the whole key. */
const char *hf__slot_tag(const char *key, size_t len, size_t *tag_len);
int         hf__slot_of(const char *key, size_t len);

/* The topology of a cluster. Starts zeroed. */
typedef struct hf__slots {
    uint16_t       master[HF__SLOTS]; /* index into `hosts` plus one; 0 if the slot has no owner */
    hf__host_port *hosts;             /* first the masters that have slots, then the replicas */
    size_t         masters, count;
} hf__slots;

/* Parses a CLUSTER SLOTS reply. A node without name or address is on `default_host`, the host that replied. Returns
 * false if the reply is invalid or memory runs out. */
bool hf__slots_read(hf__slots *slots, const redisReply *reply, const char *default_host);
void hf__slots_finish(hf__slots *slots);

/* ---- redirections, such as "MOVED 3999 127.0.0.1:7001" ---- */

enum hf__redirect_type {
    HF__REDIRECT_NONE = 0,
    HF__REDIRECT_MOVED, /* the slot has a new owner */
    HF__REDIRECT_ASK,   /* send only this command to the target, after ASKING */
    HF__REDIRECT_AGAIN, /* the keys are migrating (TRYAGAIN): retry soon */
    HF__REDIRECT_DOWN,  /* the cluster or node is down, or the topology is stale: retry later */
};

typedef struct hf__redirect {
    int  type;
    int  slot;
    char host[256]; /* "": the host that replied */
    char port[8];
} hf__redirect;

/* A redirected command has not run, except that HF__REDIRECT_AGAIN may have interrupted a script. Holdfast's scripts
 * can safely be repeated after that. */
hf__redirect hf__redirect_read(const redisReply *reply);

#endif
