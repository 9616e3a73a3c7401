/* SPDX-License-Identifier: MIT */
/* Writes the keys and arguments of the lua/renew_*.lua scripts. See renew_command.h. */
#include "stores/redis/locks/renew_command.h"

static void write_mutex(hf__buffer *text, const hf__redis *store, const char *name, size_t len,
                        const hf_renewal *renewal)
{
    char owner[HF__TOKEN_TEXT];

    if (store->config.layout == HF__LAYOUT_PLAIN)
        hf__plain_token(store, renewal->claim, owner);
    else
        hf__redis_owner(store, renewal->claim, owner);
    hf__resp_bytes(text, name, len);
    hf__resp_tombstone(text, name, len, &renewal->claim->id);
    hf__resp_prefix(text, HF__HOLDERS, name, len);
    hf__resp_text(text, owner);
    hf__resp_number(text, renewal->lease_ms);
}

static void write_rw(hf__buffer *text, const hf__redis *store, const char *name, size_t len, const hf_renewal *renewal)
{
    char owner[HF__OWNER_TEXT];

    hf__redis_owner(store, renewal->claim, owner);
    hf__resp_bytes(text, name, len);
    hf__resp_tombstone(text, name, len, &renewal->claim->id);
    hf__resp_reader(text, name, len, owner);
    hf__resp_prefix(text, HF__HOLDERS, name, len);
    hf__resp_text(text, owner);
    hf__resp_number(text, renewal->lease_ms);
}

static void write_permits(hf__buffer *text, const hf__redis *store, const char *name, size_t len,
                          const hf_renewal *renewal)
{
    hf__resp_bytes(text, name, len);
    hf__resp_suffix(text, name, len, HF__PERMITS);
    hf__resp_tombstone(text, name, len, &renewal->claim->id);
    hf__resp_prefix(text, HF__HOLDERS, name, len);
    hf__resp_number(text, renewal->lease_ms);
    hf__resp_number(text, renewal->claim->weight);
    hf__resp_bytes(text, renewal->claim->id.bytes, sizeof renewal->claim->id.bytes);
    hf__resp_number(text, hf__redis_keep_ms(store));
}

const hf__renew_command *hf__renew_command_of(const hf__redis *store, const hf_claim *claim)
{
    static const hf__renew_command mutex = {&hf__script_renew_mutex, 3, 2, write_mutex};
    static const hf__renew_command plain = {&hf__script_renew_plain, 3, 2, write_mutex};
    static const hf__renew_command rw = {&hf__script_renew_rw, 4, 2, write_rw};
    static const hf__renew_command permits = {&hf__script_renew_permits, 4, 4, write_permits};

    if (store->config.layout == HF__LAYOUT_PLAIN)
        return &plain;
    return claim->kind == HF_KIND_RW ? &rw : claim->kind == HF_KIND_SEMAPHORE ? &permits : &mutex;
}
