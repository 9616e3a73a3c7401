/* SPDX-License-Identifier: MIT */
/* The command that renews one claim. A batch of renewals sends it as it is, and lua/detach.lua nests it. */
#ifndef HF_REDIS_RENEW_COMMAND_H
#define HF_REDIS_RENEW_COMMAND_H

#include "stores/redis/locks/operation.h"

typedef struct hf__renew_command {
    const hf__script *script;
    size_t            keys, args;

    /* Appends the keys and the arguments. `name` is the lock's key. */
    void (*write)(hf__buffer *text, const hf__redis *store, const char *name, size_t len, const hf_renewal *renewal);
} hf__renew_command;

const hf__renew_command *hf__renew_command_of(const hf__redis *store, const hf_claim *claim);

#endif
