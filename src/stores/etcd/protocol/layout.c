/* SPDX-License-Identifier: MIT */
/* See layout.h. A value is MAGIC followed by a Protocol Buffers message, so later versions can add fields. */
#include "stores/etcd/protocol/layout.h"

#include <stdio.h>

#include "base/id.h"
#include "base/time/clock.h"
#include "stores/shared/note.h"

#define MAGIC "holdfast"

enum field {
    ID = 1,
    STATE,
    KIND,
    MODE,
    LIMIT,
    WEIGHT,
    FENCE,
    LEASE_MS,
    WRITTEN_MS,
    SINCE_MS,
    PID,
    HOST,
    PROGRAM,
    NOTE,
    TRIES,
    DIGEST,
    RESULT,
    END_MS,
    TERM /* 0.9.0 and earlier may write a field 20, so do not give it another meaning */
};

const char *hf__etcd_claim_key(hf__etcd_key *key, const char *folder, const char *name, const char *suffix)
{
    snprintf(key->text, sizeof key->text, "%s%s/%s", folder, name, suffix);
    return key->text;
}

const char *hf__etcd_mark_key(hf__etcd_key *key, const char *folder, const char *name)
{
    return hf__etcd_claim_key(key, folder, HF__ETCD_RESERVED "once", name);
}

const char *hf__etcd_guard_key(hf__etcd_key *key, const char *folder, const hf_id *client)
{
    char hex[HF_ID_HEX] = "";

    if (client != NULL)
        hf__id_hex(client, hex);
    return hf__etcd_claim_key(key, folder, HF__ETCD_RESERVED "clients", hex);
}

const char *hf__etcd_reserved_key(hf__etcd_key *key, const char *folder)
{
    snprintf(key->text, sizeof key->text, "%s" HF__ETCD_RESERVED, folder);
    return key->text;
}

bool hf__etcd_is_reserved(const char *folder, hf__bytes key)
{
    return hf__bytes_skip(&key, folder) && hf__bytes_skip(&key, HF__ETCD_RESERVED);
}

hf__etcd_value hf__etcd_value_of(const hf_store_env *env, const hf_claim *claim)
{
    hf__etcd_value value = {.id = claim->id,
                            .kind = claim->kind,
                            .mode = claim->mode,
                            .limit = claim->limit,
                            .weight = claim->weight,
                            .lease_ms = claim->lease_ms,
                            .holder = {.pid = env->pid, .since_ms = hf__wall_us() / HF_US_PER_MS}};
    hf_holder     *holder = &value.holder;

    hf__bytes_copy(holder->host, sizeof holder->host, hf__bytes_of(env->host));
    hf__bytes_copy(holder->program, sizeof holder->program, hf__bytes_of(env->program));
    hf__bytes_copy(holder->note, sizeof holder->note, hf__bytes_of(hf__claim_note(claim, env)));
    return value;
}

void hf__etcd_put_value(hf__buffer *txn, const char *key, int64_t lease, const hf__etcd_value *value)
{
    size_t start = txn->len;

    hf__buffer_add(txn, MAGIC, strlen(MAGIC));
    hf__pb_add_bytes(txn, ID, (hf__bytes){(const char *)value->id.bytes, sizeof value->id});
    hf__pb_add_nonzero(txn, STATE, value->state);
    hf__pb_add_nonzero(txn, KIND, value->kind);
    hf__pb_add_nonzero(txn, MODE, value->mode);
    hf__pb_add_nonzero(txn, LIMIT, value->limit);
    hf__pb_add_nonzero(txn, WEIGHT, value->weight);
    hf__pb_add_nonzero(txn, FENCE, value->fence);
    hf__pb_add_nonzero(txn, LEASE_MS, value->lease_ms);
    hf__pb_add_nonzero(txn, WRITTEN_MS, hf__wall_us() / HF_US_PER_MS);
    hf__pb_add_nonzero(txn, SINCE_MS, value->holder.since_ms);
    hf__pb_add_nonzero(txn, PID, value->holder.pid);
    hf__pb_add_bytes(txn, HOST, hf__bytes_of(value->holder.host));
    hf__pb_add_bytes(txn, PROGRAM, hf__bytes_of(value->holder.program));
    hf__pb_add_bytes(txn, NOTE, hf__bytes_of(value->holder.note));
    hf__pb_add_nonzero(txn, TRIES, value->tries);
    hf__pb_add_nonzero(txn, END_MS, value->end_ms);
    hf__pb_add_nonzero(txn, TERM, value->term);
    if (value->state >= HF__ETCD_TRIED) {
        hf__pb_add_bytes(txn, DIGEST, (hf__bytes){(const char *)value->digest, sizeof value->digest});
        hf__pb_add_bytes(txn, RESULT, value->result);
    }
    hf__etcd_put(txn, key, lease, start);
}

void hf__etcd_put_guard(hf__buffer *txn, const char *key, int64_t lease)
{
    size_t start = txn->len;

    hf__buffer_add(txn, MAGIC, strlen(MAGIC));
    hf__etcd_put(txn, key, lease, start);
}

static int64_t read_number(hf__bytes message, int field, int64_t min, int64_t max)
{
    int64_t number = hf__pb_int(message, field);

    return number < min ? min : number > max ? max : number;
}

static bool read_array(hf__bytes message, int field, void *array, size_t size)
{
    hf__bytes bytes = hf__pb_bytes(message, field);

    if (bytes.len == size)
        memcpy(array, bytes.at, size);
    return bytes.len == size;
}

/* Renewals write nothing, so an active claim that is older than its lease must have been renewed. */
static int64_t estimate_left_ms(const hf__etcd_value *value)
{
    int64_t age_ms = hf__wall_us() / HF_US_PER_MS - value->written_ms;

    if (age_ms >= value->lease_ms)
        return value->state == HF__ETCD_ACTIVE ? value->lease_ms : 0;
    return age_ms > 0 ? value->lease_ms - age_ms : value->lease_ms;
}

bool hf__etcd_value_read(hf__etcd_value *value, hf__bytes bytes)
{
    hf_holder *holder = &value->holder;

    memset(value, 0, sizeof *value);
    if (!hf__bytes_skip(&bytes, MAGIC) || !read_array(bytes, ID, &value->id, sizeof value->id))
        return false;
    value->state = (hf__etcd_state)read_number(bytes, STATE, HF__ETCD_ACTIVE, HF__ETCD_DONE);
    value->kind = (int)read_number(bytes, KIND, HF_KIND_MUTEX, HF_KIND_SEMAPHORE);
    value->mode = (int)read_number(bytes, MODE, HF_MODE_EXCLUSIVE, HF_MODE_COUNTED);
    value->limit = read_number(bytes, LIMIT, 0, HF_LIMIT_MAX);
    value->weight = read_number(bytes, WEIGHT, 1, HF_LIMIT_MAX);
    value->fence = read_number(bytes, FENCE, 0, INT64_MAX);
    value->lease_ms = read_number(bytes, LEASE_MS, 0, 100 * HF_LEASE_MAX_MS); /* a job's times may be decades apart */
    value->written_ms = read_number(bytes, WRITTEN_MS, 0, INT64_MAX / 2);
    holder->left_ms = estimate_left_ms(value);
    holder->since_ms = read_number(bytes, SINCE_MS, 0, INT64_MAX);
    holder->pid = read_number(bytes, PID, 0, INT64_MAX);
    hf__bytes_copy(holder->host, sizeof holder->host, hf__pb_bytes(bytes, HOST));
    hf__bytes_copy(holder->program, sizeof holder->program, hf__pb_bytes(bytes, PROGRAM));
    hf__bytes_copy(holder->note, sizeof holder->note, hf__pb_bytes(bytes, NOTE));
    value->tries = read_number(bytes, TRIES, 0, INT64_MAX - 1);
    value->end_ms = read_number(bytes, END_MS, 0, INT64_MAX / 2);
    value->term = hf__pb_int(bytes, TERM);
    if (value->state < HF__ETCD_TRIED)
        return true;
    read_array(bytes, DIGEST, value->digest, sizeof value->digest);
    value->result = hf__pb_bytes(bytes, RESULT);
    if (value->result.len > HF_RESULT_MAX)
        value->result.len = HF_RESULT_MAX;
    return true;
}

hf__stored_mark hf__etcd_mark_of(const hf__etcd_value *value)
{
    hf__stored_mark mark = {.info = {.done = value->state == HF__ETCD_DONE,
                                     .tries = value->tries,
                                     .fence = value->fence,
                                     .result_len = value->result.len,
                                     .holder = value->holder},
                            .claim = value->id,
                            .result = value->result.at};

    memcpy(mark.digest, value->digest, sizeof mark.digest);
    return mark;
}
