/* SPDX-License-Identifier: MIT */
/* The addresses of a list of hosts. See addresses.h. */
#include "stores/redis/net/addresses.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

#include "base/error.h"
#include "base/io/resolve.h"
#include "base/time/clock.h"
#include "stores/net/socket.h"

typedef struct lookup {
    const hf__host_port *host;
    hf__resolve         *resolve; /* NULL unless it is running */
    int64_t              started_us, took_us;
    struct addrinfo     *list, *next;
} lookup;

struct hf__addresses {
    const hf__redis_config *config;
    const char             *path; /* of a Unix socket that has not been yielded yet */
    size_t                  count, begun;
    lookup                  lookups[];
};

hf__addresses *hf__addresses_new(const hf__redis_config *config, const hf__hosts *hosts)
{
    hf__addresses *addresses = calloc(1, sizeof *addresses + hosts->count * sizeof addresses->lookups[0]);

    if (addresses == NULL)
        return NULL;
    addresses->config = config;
    addresses->path = config->path;
    addresses->count = hosts->count;
    for (size_t i = 0; i < hosts->count; i++)
        addresses->lookups[i].host = &hosts->list[i];
    return addresses;
}

void hf__addresses_free(hf__addresses *addresses)
{
    for (size_t i = 0; addresses != NULL && i < addresses->begun; i++) {
        hf__resolve_unref(addresses->lookups[i].resolve);
        if (addresses->lookups[i].list != NULL)
            freeaddrinfo(addresses->lookups[i].list);
    }
    free(addresses);
}

/* `found` is NULL if the name has not been resolved. */
static const char *describe(const hf__host_port *host, const struct addrinfo *found, hf__address *address)
{
    char text[64] = "";

    if (found != NULL &&
        getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST) != 0)
        text[0] = '\0';
    if (strchr(host->name, ':') != NULL)
        snprintf(address->text, sizeof address->text, "[%.255s]:%s", host->name, host->port);
    else if (text[0] == '\0' || strcmp(text, host->name) == 0)
        snprintf(address->text, sizeof address->text, "%.255s:%s", host->name, host->port);
    else
        snprintf(address->text, sizeof address->text, "%.255s:%s (%s)", host->name, host->port, text);
    return address->text;
}

static enum hf__address_result take_path(hf__addresses *addresses, hf__address *address)
{
    struct sockaddr_un local = {.sun_family = AF_UNIX};

    memcpy(local.sun_path, addresses->path, strlen(addresses->path) + 1); /* config.c checked the length */
    *address = (hf__address){.len = sizeof local};
    memcpy(&address->socket, &local, sizeof local);
    snprintf(address->text, sizeof address->text, "%s", addresses->path);
    addresses->path = NULL;
    return HF__ADDRESS_FOUND;
}

static enum hf__address_result take_address(lookup *from, hf__address *address)
{
    const struct addrinfo *found = from->next;

    from->next = found->ai_next;
    *address = (hf__address){.len = found->ai_addrlen, .host = from->host->name, .lookup_us = from->took_us};
    memcpy(&address->socket, found->ai_addr, found->ai_addrlen);
    describe(from->host, found, address);
    return HF__ADDRESS_FOUND;
}

static enum hf__address_result begin_lookup(hf__addresses *addresses, hf__address *address, hf_error *err)
{
    lookup *next = &addresses->lookups[addresses->begun++];
    int     sys;

    next->list = next->next = hf__resolve_numeric(next->host->name, next->host->port);
    if (next->list != NULL)
        return take_address(next, address);
    next->started_us = hf__now_us();
    next->resolve = hf__resolve_start(next->host->name, next->host->port);
    if (next->resolve != NULL)
        return HF__ADDRESS_LOOKUP;
    sys = errno;
    hf__fail_sys(err, hf__socket_is_exhausted(sys) ? HF_EEXHAUSTED : HF_EUNREACHABLE, sys,
                 "cannot resolve the name of the %s %s", hf__redis_peer_kind(addresses->config),
                 describe(next->host, NULL, address));
    return HF__ADDRESS_FAILED;
}

static enum hf__address_result poll_lookup(const hf__addresses *addresses, lookup *one, hf__address *address,
                                           hf_error *err)
{
    int error = 0;

    if (one->resolve == NULL || !hf__resolve_take(one->resolve, &one->list, &error))
        return HF__ADDRESS_NONE;
    hf__resolve_unref(one->resolve);
    one->resolve = NULL;
    one->next = one->list;
    one->took_us = hf__now_us() - one->started_us;
    if (one->list != NULL)
        return take_address(one, address);
    hf__fail(err, HF_EUNREACHABLE, "cannot resolve the name of the %s %s: %s", hf__redis_peer_kind(addresses->config),
             describe(one->host, NULL, address), error == EAI_SYSTEM ? "system error" : gai_strerror(error));
    return HF__ADDRESS_FAILED;
}

enum hf__address_result hf__addresses_next(hf__addresses *addresses, bool proceed, hf__address *address, hf_error *err)
{
    enum hf__address_result result = HF__ADDRESS_NONE;

    for (size_t i = 0; i < addresses->begun && result == HF__ADDRESS_NONE; i++)
        result = poll_lookup(addresses, &addresses->lookups[i], address, err);
    if (result != HF__ADDRESS_NONE || !proceed)
        return result;
    if (addresses->path != NULL)
        return take_path(addresses, address);
    for (size_t i = 0; i < addresses->begun; i++)
        if (addresses->lookups[i].next != NULL)
            return take_address(&addresses->lookups[i], address);
    return addresses->begun < addresses->count ? begin_lookup(addresses, address, err) : HF__ADDRESS_NONE;
}

bool hf__addresses_remain(const hf__addresses *addresses)
{
    for (size_t i = 0; i < addresses->begun; i++)
        if (addresses->lookups[i].next != NULL)
            return true;
    return addresses->path != NULL || addresses->begun < addresses->count;
}

size_t hf__addresses_lookups(const hf__addresses *addresses, int *fd)
{
    size_t running = 0;

    for (size_t i = 0; i < addresses->begun; i++)
        if (addresses->lookups[i].resolve != NULL && running++ == 0)
            *fd = hf__resolve_fd(addresses->lookups[i].resolve);
    return running;
}

bool hf__addresses_time_out(const hf__addresses *addresses, hf_error *err)
{
    hf__address address;

    for (size_t i = 0; i < addresses->begun; i++) {
        if (addresses->lookups[i].resolve == NULL)
            continue;
        hf__fail(err, HF_EUNREACHABLE, "the name of the %s %s was not resolved in time",
                 hf__redis_peer_kind(addresses->config), describe(addresses->lookups[i].host, NULL, &address));
        return true;
    }
    return false;
}
