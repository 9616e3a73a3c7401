/* SPDX-License-Identifier: MIT */
/*
 * The keys and channels of a lock name: Redisson's, and Holdfast's own. All are in the name's hash slot. PREFIX and
 * SUFFIX are Redisson's two naming rules. They put the name in braces unless it contains a "{".
 *
 *   N                                 the lock itself
 *   PREFIX(redisson_lock_token)       the last fence, which is the holder's while a mutex or writer holds the lock. It
 *                                     is the time of the grant in microseconds, except with ?fence=redisson
 *   PREFIX(redisson_lock__channel)    Redisson's channel of a mutex; a fair waiter appends ":" and its owner
 *   PREFIX(redisson_lock_queue)       the queue of a fair lock
 *   PREFIX(redisson_lock_timeout)     until when each waiter of a fair lock counts as alive; lua/part_fair_order.lua
 *                                     describes its use for kinds other than a mutex
 *   PREFIX(redisson_rwlock)           Redisson's channel of a reader/writer lock
 *   SUFFIX(<owner>:rwlock_timeout:1)  one reader's lease; Holdfast stores the reader's fence in it
 *   SUFFIX(timeout)                   the permits of a semaphore
 *   PREFIX(redisson_sc)               Redisson's channel of a semaphore
 *   PREFIX(holdfast_wake)             the wake list: a zset of Holdfast owners that wait outside a fair queue. The
 *                                     score is the arrival time, or for permits the entry's expiry (both in us).
 *                                     Releasing a mutex wakes the first. A writer's member ends with ":write", a
 *                                     semaphore claim's with ":" and its weight
 *   PREFIX(holdfast_mark)             the mark of hf_once() (lua/part_mark.lua). ":" follows if the name contains a
 *                                     "{", so that N and "{N}" have different marks
 *   PREFIX(holdfast_dead) ":" claim   the tombstone of a claim (32 hexadecimal digits) that was released before its
 *                                     attempt got a reply, is kept beyond its release, or was broken while it waited
 *   PREFIX(holdfast_holders)          a hash with details of Holdfast's holders. Mutex, readers and writers: owner ->
 *                                     the claim's own note, if any. Permits: the first 12 bytes of the claim's id ->
 *                                     "<owner> <fence> <note>", and "limit" if Holdfast created the semaphore
 *   PREFIX(holdfast_fence)            the last fence in the plain layout
 *   holdfast_client:<uuid>            the client info: lines with host, pid, program and note. In a cluster this key
 *                                     would be on another node, so each claim's note holds these lines after a byte 1
 *   holdfast_fence:recent             a zset of the fences' keys that may be deleted early (lua/part_forget_fences.lua)
 *   holdfast_client:fence             the highest fence that was deleted early
 *   holdfast_news:<uuid>              a client's own channel
 *
 * An owner is "<uuid>:<decimal>". The uuid identifies the client. It has version 8, which lets the scripts
 * distinguish Holdfast's clients from Redisson's (version 4). The decimal is the claim's id, so an attempt can be
 * repeated and a claim can be listed and broken. It has 40 digits, 20 for each half of the id, with leading zeros.
 * hf__layout_claim() parses it. Redisson never parses an owner.
 *
 * A permit of a semaphore has 16 bytes: the claim's id, with the permit's index (from 0) added to the last four
 * bytes as a big-endian number modulo 2^32. All permits of a claim expire together, so the first of such a run
 * identifies the claim.
 */
#ifndef HF_REDIS_LAYOUT_H
#define HF_REDIS_LAYOUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/buffer.h"

#define HF__CHANNEL_MUTEX "redisson_lock__channel"
#define HF__CHANNEL_RW "redisson_rwlock"
#define HF__CHANNEL_PERMITS "redisson_sc"
#define HF__CLIENT_CHANNEL_PREFIX "holdfast_news:"
#define HF__CLIENT_PREFIX "holdfast_client:"
#define HF__TOKEN "redisson_lock_token"
#define HF__TOKEN_PLAIN "holdfast_fence"
#define HF__QUEUE "redisson_lock_queue"
#define HF__SCORES "redisson_lock_timeout"
#define HF__WAKE "holdfast_wake"
#define HF__ONCE_MARK "holdfast_mark"
#define HF__TOMBSTONE "holdfast_dead"
#define HF__HOLDERS "holdfast_holders"
#define HF__NOTE_CLIENT_INFO '\x01'
#define HF__NOTE_DETACHED "detached" /* a line after the client info in the note of a detached grant */
#define HF__PERMITS "timeout"
#define HF__READER_END ":rwlock_timeout:1"

#define HF__UUID_TEXT 37 /* bytes with the NUL */
#define HF__DECIMAL_DIGITS 40
#define HF__OWNER_TEXT 78 /* uuid ":" 40 digits, NUL */

/* The reply to an attempt sets the claim's cookie. It holds the channels that the waiter must listen on, and
 * the value of hf__listener_event_count() from before the attempt was sent. */
enum hf__listen_on {
    HF__LISTEN_OWN = 0,    /* only the client's own channel, which Holdfast's holders publish to */
    HF__LISTEN_SHARED = 1, /* also the lock's shared channel: foreign holder, reader/writer lock, semaphore */
    HF__LISTEN_FAIR = 2,   /* also the channel of the fair queue entry: a foreign client is ahead */
};

/* The cookie also counts how often in a row the waiter had to poll (0 to 15). This flag says that an attempt was sent
 * more than once, so a copy may arrive after the claim's release. */
#define HF__REDIS_COOKIE_REPEATED INT64_C(64)
static inline int64_t hf__redis_cookie_make(enum hf__listen_on listen_on, int64_t seen, int polls)
{
    return seen << 7 | (int64_t)polls << 2 | (int64_t)listen_on;
}

static inline enum hf__listen_on hf__redis_cookie_listen_on(int64_t cookie)
{
    return (enum hf__listen_on)(cookie & 3);
}

static inline int hf__redis_cookie_polls(int64_t cookie)
{
    return (int)(cookie >> 2 & 15);
}

static inline int64_t hf__redis_cookie_seen(int64_t cookie)
{
    return cookie >> 7;
}

/* Access is atomic because another thread may begin a waiter's next attempt while the waiter still watches. The
 * waiter may then see the cookie of either attempt, but never a torn value. */
static inline int64_t hf__redis_cookie_read(const hf_claim *claim)
{
    return __atomic_load_n(&claim->cookie, __ATOMIC_RELAXED);
}

static inline void hf__redis_cookie_write(hf_claim *claim, int64_t cookie)
{
    __atomic_store_n(&claim->cookie, cookie, __ATOMIC_RELAXED);
}

extern const char hf__digit_pairs[]; /* "00" to "99" */

void hf__layout_uuid(const hf_id *client, char uuid[HF__UUID_TEXT]);
void hf__layout_owner(const hf_id *client, const hf_claim *claim, char owner[HF__OWNER_TEXT]);

/* Writes only the part after the uuid. */
void hf__layout_owner_end(const hf_claim *claim, char owner[HF__OWNER_TEXT]);

/* Parses the claim id out of a Holdfast owner: "<uuid>:<40 digits>", with any suffix. Returns false for a foreign
 * owner. */
bool hf__layout_claim(hf_id *claim, const char *owner, size_t len);

/* Parses a claim id from exactly 40 digits, as they follow the "c" in a pub/sub message. */
bool hf__layout_digits(hf_id *claim, const char *digits, size_t len);

/*
 * Some names must be escaped in a cluster.
 *
 * Redisson's rules treat any "{" as a hash tag, and nothing else. A cluster is stricter, so the keys of "a{b",
 * "{}x", "}{" and "a}b" would fall into several slots. In a cluster, the key of such a lock is this prefix plus the
 * name with "{", "}" and "%" written as "%7B", "%7D" and "%25". Other libraries cannot use such names in a cluster
 * at all. A name that already starts with the prefix is escaped too.
 */
#define HF__ESCAPED_PREFIX "holdfast_name:"

/* Whether the concatenation of prefix and name must be escaped. */
bool hf__layout_needs_escape(const char *prefix, size_t prefix_len, const char *name, size_t len);

/* Appends the lock's key: prefix and name, escaped if necessary. Returns false if out of memory. */
bool hf__layout_key(hf__buffer *buffer, const char *prefix, size_t prefix_len, const char *name, size_t len,
                    bool cluster);

/* Unescapes a key into prefix and name. Returns false if the key is not escaped, or if out of memory. */
bool hf__layout_key_read(hf__buffer *buffer, const char *key, size_t len);

/* Appends a key by Redisson's rules. `name` is the lock's key, with the URL's prefix. Returns false if out of
 * memory. */
bool hf__layout_prefix(hf__buffer *buffer, const char *prefix, const char *name, size_t len);

/* The number of braces that those rules add to the name: 2 or 0. */
size_t hf__layout_brackets(const char *name, size_t len);

/* Appends "holdfast_news:<uuid>". A message there is either "n" plus a lock name without the URL's prefix (the lock
 * may have changed), or "c" plus the 40 digits of a claim id (the claim may be granted now). The listener posts it
 * at once, even if the claim is not watched yet, because the reply to its attempt may still be in flight. */
bool hf__layout_own_channel(hf__buffer *buffer, const hf_id *client);

/* Appends the Redisson channel that the claim's cookie calls for. Sets *needed to false if there is none. */
bool hf__layout_waiter_channel(hf__buffer *buffer, const char *key_prefix, bool cluster, const hf_id *client,
                               const hf_claim *claim, bool *needed);

#endif
