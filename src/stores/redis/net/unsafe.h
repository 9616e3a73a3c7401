/* SPDX-License-Identifier: MIT */
/*
 * Servers that lose locks in normal operation: those that may evict keys or do not say, and those that are one of
 * several masters.
 *
 * Only the opening of a store refuses them. If a later connection did, a change of the server's settings would end the
 * renewals of all holders.
 */
#ifndef HF_REDIS_UNSAFE_H
#define HF_REDIS_UNSAFE_H

#include "stores/redis/net/handshake.h"

/* Returns HF_EREFUSED if the handshake has shown such a server, and the URL does not accept it. `err` may be NULL. */
[[nodiscard]] int hf__refuse_if_unsafe(const hf__server_info *info, const hf__redis_config *config, const char *address,
                                       hf_error *err);

#endif
