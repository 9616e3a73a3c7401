/* SPDX-License-Identifier: MIT */
/* See failover.h. */
#include "stores/database/failover.h"

#include <netdb.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/resolve.h"

#define ADDRESSES_MOST 64 /* per host name */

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

static int reach_address(const hf__reach *reach, int host, const struct addrinfo *at, int64_t until_us, hf_error *err)
{
    char address[NI_MAXHOST];
    int  error = getnameinfo(at->ai_addr, at->ai_addrlen, address, sizeof address, NULL, 0, NI_NUMERICHOST);

    if (error != 0)
        return hf__fail(err, HF_EUNREACHABLE, "an address of %s: %s", reach->hosts[host].name, gai_strerror(error));
    return reach->connect(reach->arg, host, address, until_us, err);
}

/* Tries all addresses of one name, starting at `first`. They belong to one server, so a refusal from one address is
 * reported even if another was unreachable. */
static int reach_name(const hf__reach *reach, int host, int first, int64_t deadline_us, hf_error *err)
{
    struct addrinfo *list = hf__resolve_by(reach->hosts[host].name, "0", reach->stop_fd, deadline_us, err);
    int              count = 0, status = HF_EUNREACHABLE;

    for (const struct addrinfo *at = list; at != NULL && count < ADDRESSES_MOST; at = at->ai_next)
        count++;
    for (int i = 0; i < count && status == HF_EUNREACHABLE; i++) {
        const struct addrinfo *at = list;
        hf_error               failure = {0};
        int                    number = (first + i) % count;
        for (int skip = number; skip > 0; skip--)
            at = at->ai_next;
        status = reach_address(reach, host, at, share_until(deadline_us, count - i), &failure);
        if (status == HF_OK)
            atomic_store(reach->last, host * ADDRESSES_MOST + number);
        else if (i == 0 || status != HF_EUNREACHABLE)
            copy_error(err, &failure);
    }
    if (list != NULL)
        freeaddrinfo(list);
    return status;
}

static int reach_host(const hf__reach *reach, int host, int first, int64_t deadline_us, hf_error *err)
{
    int status;

    if (reach->hosts[host].resolve)
        return reach_name(reach, host, first, deadline_us, err);
    status = reach->connect(reach->arg, host, NULL, deadline_us, err);
    if (status == HF_OK)
        atomic_store(reach->last, host * ADDRESSES_MOST);
    return status;
}

int hf__reach_any(const hf__reach *reach, int64_t deadline_us, hf_error *err)
{
    int last = atomic_load(reach->last), status = HF_EUNREACHABLE;

    for (int i = 0; i < reach->count && status == HF_EUNREACHABLE; i++) {
        hf_error failure = {0};
        status = reach_host(reach, (last / ADDRESSES_MOST + i) % reach->count, i == 0 ? last % ADDRESSES_MOST : 0,
                            share_until(deadline_us, reach->count - i), &failure);
        if (status != HF_OK && i == 0)
            copy_error(err, &failure);
        else if (status != HF_OK && status != HF_EUNREACHABLE)
            return HF_EUNREACHABLE; /* an earlier host was unreachable, and may be the one that accepts the client */
    }
    return status;
}
