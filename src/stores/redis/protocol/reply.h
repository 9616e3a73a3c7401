/* SPDX-License-Identifier: MIT */
/* Reads values out of replies. */
#ifndef HF_REDIS_REPLY_H
#define HF_REDIS_REPLY_H

#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>
#include <holdfast.h>

/* Reads what a client wrote of itself (holdfast_client:<uuid>): lines of host, pid, program and note. Foreign text:
 * what does not fit is cut, what is missing stays empty. */
void hf__reply_holder(hf_holder *holder, const char *text, size_t len);

/* Reads the note of one claim. In a cluster there is HF__NOTE_WHO before it, and all that its client says. */
void hf__reply_note(hf_holder *holder, const char *text, size_t len);

/* The number of a reply, also one that is text; `none` where it is neither. */
int64_t hf__reply_number(const redisReply *reply, int64_t none);

/* Whether a reply says that the script has to be sent whole. */
bool hf__reply_is_noscript(const redisReply *reply);

#endif
