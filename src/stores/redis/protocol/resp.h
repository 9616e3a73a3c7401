/* SPDX-License-Identifier: MIT */
/*
 * Writes commands in RESP. Every command that the store sends is built by these functions.
 *
 * They append to a buffer. If memory runs out, buffer->failed stays set and later calls do nothing.
 */
#ifndef HF_REDIS_RESP_H
#define HF_REDIS_RESP_H

#include "stores/redis/protocol/layout.h"
#include "stores/redis/protocol/script.h"

/* A NULL-terminated list of C strings. */
#define HF__WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Appends a complete command: hf__resp_command(&text, HF__WORDS("INFO", "server")). */
void hf__resp_command(hf__buffer *buffer, const char *const words[]);

#define HF__RESP_SHORT 96

/* Writes a command of at most 64 bytes, such as PING, without allocating. Returns its length. */
size_t hf__resp_short(char out[HF__RESP_SHORT], const char *const words[]);

/* Starts a command of `args` bulk strings. Each function below appends one string. */
void hf__resp_begin(hf__buffer *buffer, size_t args);
void hf__resp_bytes(hf__buffer *buffer, const void *bytes, size_t len);
void hf__resp_text(hf__buffer *buffer, const char *string);
void hf__resp_number(hf__buffer *buffer, int64_t number);

/* Append a key that Redisson's rules derive from the lock's key. `name` includes the URL's prefix. */
void hf__resp_prefix(hf__buffer *buffer, const char *prefix, const char *name, size_t len);
void hf__resp_prefix_and(hf__buffer *buffer, const char *prefix, const char *name, size_t len, const char *end,
                         size_t end_len);
void hf__resp_suffix(hf__buffer *buffer, const char *name, size_t len, const char *suffix);

/* Starts EVALSHA <sha> <keys>. The caller appends the keys and then the arguments. */
void hf__resp_script(hf__buffer *buffer, const hf__script *script, size_t keys, size_t args);

/* Copies a command that hf__resp_script() started into `eval`, as EVAL with the script's source. */
void hf__resp_eval(hf__buffer *eval, const hf__buffer *buffer, const hf__script *script);

/* Append the key of a claim's tombstone, and the key of a reader's lease. */
void hf__resp_tombstone(hf__buffer *buffer, const char *name, size_t name_len, const hf_id *claim);
void hf__resp_reader(hf__buffer *buffer, const char *name, size_t name_len, const char *owner);

/* Append the key of a name's mark, and a request's digest in hexadecimal. */
void hf__resp_mark(hf__buffer *buffer, const char *name, size_t name_len);
void hf__resp_digest(hf__buffer *buffer, const unsigned char digest[HF_DIGEST_SIZE]);

#endif
