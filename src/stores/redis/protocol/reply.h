/* SPDX-License-Identifier: MIT */
/* Reads values out of replies. */
#ifndef HF_REDIS_REPLY_H
#define HF_REDIS_REPLY_H

#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>
#include <holdfast/store.h>

/* Parses client info (holdfast_client:<uuid>): lines with host, pid, program and note. The text is untrusted. Long
 * fields are truncated, and missing ones stay empty. */
void hf__reply_holder(hf_holder *holder, const char *text, size_t len);

/* Parses a claim's note. In a cluster it starts with HF__NOTE_CLIENT_INFO and holds the complete client info. */
void hf__reply_note(hf_holder *holder, const char *text, size_t len);

bool hf__reply_note_is_detached(const char *text, size_t len);

/* Parse a mark (lua/part_mark.lua), except for its name, and a digest. They return false for any other reply. */
bool hf__reply_mark(hf_mark *mark, const redisReply *reply);
bool hf__reply_digest(unsigned char digest[HF_DIGEST_SIZE], const redisReply *reply);

/* False for NULL. */
bool hf__reply_is_text(const redisReply *reply);

/* Looks up a field in a flat array of names and values. Returns NULL if it is missing. */
const redisReply *hf__reply_field(const redisReply *reply, const char *name);

/* Returns the value of an integer reply or a numeric string, and `none` for any other reply. */
int64_t hf__reply_number(const redisReply *reply, int64_t none);

/* The two errors of lua/part_replicas.lua. `reply` may be NULL. */
[[nodiscard]] bool hf__reply_finds_replicas(const redisReply *reply);
[[nodiscard]] bool hf__reply_cannot_see_replicas(const redisReply *reply);

/* Whether the server needs the script's source. That is also so if it lacks or denies EVALSHA: an attempt may have been
 * sent with its source, and the lock that it got must be renewed and released. */
bool hf__reply_is_noscript(const redisReply *reply);

#endif
