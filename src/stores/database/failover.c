/* SPDX-License-Identifier: MIT */
/* See failover.h. */
#include "stores/database/failover.h"

#include <netdb.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/resolve.h"

#define ADDRESSES_MAX 64 /* per host name */

/* The deadline of the next of `left` candidates, which share the remaining time equally. */
static int64_t share_until(int64_t deadline_us, int left)
{
    int64_t now_us = hf__now_us();

    return now_us + (deadline_us - now_us) / left;
}

static void copy_error(hf_error *err, const hf_error *failure)
{
    if (err != NULL)
        *err = *failure;
}

static int try_address(const hf__failover *failover, int host, const struct addrinfo *at, int64_t until_us,
                       hf_error *err)
{
    char address[NI_MAXHOST];
    int  error = getnameinfo(at->ai_addr, at->ai_addrlen, address, sizeof address, NULL, 0, NI_NUMERICHOST);

    if (error != 0)
        return hf__fail(err, HF_EUNREACHABLE, "invalid address for %s: %s", failover->hosts[host].name,
                        gai_strerror(error));
    return failover->connect(failover->arg, host, address, until_us, err);
}

/* Tries all addresses of one name, starting at `first`. They belong to one server, so a refusal from one address is
 * reported even if another was unreachable. */
static int try_name(const hf__failover *failover, int host, int first, int64_t deadline_us, hf_error *err)
{
    struct addrinfo *list = hf__resolve_until(failover->hosts[host].name, "0", failover->stop_fd, deadline_us, err);
    int              count = 0, status = HF_EUNREACHABLE;

    for (const struct addrinfo *at = list; at != NULL && count < ADDRESSES_MAX; at = at->ai_next)
        count++;
    for (int i = 0; i < count && status == HF_EUNREACHABLE; i++) {
        const struct addrinfo *at = list;
        hf_error               failure = {0};
        int                    number = (first + i) % count;
        for (int skip = number; skip > 0; skip--)
            at = at->ai_next;
        status = try_address(failover, host, at, share_until(deadline_us, count - i), &failure);
        if (status == HF_OK)
            atomic_store(failover->last, host * ADDRESSES_MAX + number);
        else if (i == 0 || status != HF_EUNREACHABLE)
            copy_error(err, &failure);
    }
    if (list != NULL)
        freeaddrinfo(list);
    return status;
}

static int try_host(const hf__failover *failover, int host, int first, int64_t deadline_us, hf_error *err)
{
    int status;

    if (failover->hosts[host].resolve)
        return try_name(failover, host, first, deadline_us, err);
    status = failover->connect(failover->arg, host, NULL, deadline_us, err);
    if (status == HF_OK)
        atomic_store(failover->last, host * ADDRESSES_MAX);
    return status;
}

int hf__failover_connect(const hf__failover *failover, int64_t deadline_us, hf_error *err)
{
    int last = atomic_load(failover->last), status = HF_EUNREACHABLE;

    for (int i = 0; i < failover->count && status == HF_EUNREACHABLE; i++) {
        hf_error failure = {0};
        status = try_host(failover, (last / ADDRESSES_MAX + i) % failover->count, i == 0 ? last % ADDRESSES_MAX : 0,
                          share_until(deadline_us, failover->count - i), &failure);
        if (status != HF_OK && i == 0)
            copy_error(err, &failure);
        else if (status != HF_OK && status != HF_EUNREACHABLE)
            return HF_EUNREACHABLE; /* an earlier host was unreachable, and may be the one that accepts the client */
    }
    return status;
}
