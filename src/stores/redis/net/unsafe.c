/* SPDX-License-Identifier: MIT */
/* Refuses a server that loses locks. See unsafe.h. */
#include "stores/redis/net/unsafe.h"

#include "base/error.h"

#define OR_ACCEPT ", or add accept-unsafe=yes to the URL to take that risk"

int hf__refuse_if_unsafe(const hf__server_info *info, const hf__redis_config *config, const char *address,
                         hf_error *err)
{
    if (config->accepts_unsafe)
        return HF_OK;
    if (info->several_masters)
        return hf__fail(err, HF_EREFUSED,
                        "the Redis server %.120s is one of several masters (Active-Active, or an active replica), and "
                        "each of them may grant the same lock; use a server that is the only master" OR_ACCEPT,
                        address);
    if (info->eviction[0] != '\0')
        return hf__fail(err, HF_EREFUSED,
                        "the Redis server %.120s has maxmemory-policy %s, so it may evict held locks and marks; set "
                        "maxmemory-policy noeviction, give the locks a server of their own" OR_ACCEPT,
                        address, info->eviction);
    if (info->hides_eviction)
        return hf__fail(
            err, HF_EREFUSED,
            "the Redis server %.120s does not show its maxmemory-policy in INFO, so it may evict held locks "
            "and marks; give the user the right +info, or take that risk by adding accept-unsafe=yes to the "
            "URL, with the number of replicas, such as replicas=0",
            address);
    return HF_OK;
}
