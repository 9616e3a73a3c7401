/* SPDX-License-Identifier: MIT */
/* See hosts.h. */
#include "stores/zookeeper/net/hosts.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "base/time/clock.h"

#define REFRESH_MS 5000
#define RETRY_MS 200 /* while there is no address */

bool hf__zk_hosts_init(hf__zk_hosts *hosts, const hf__host_port *names, size_t count)
{
    *hosts = (hf__zk_hosts){.names = names, .lookups = calloc(count, sizeof *hosts->lookups)};
    hosts->name_count = hosts->lookups != NULL ? count : 0;
    return hosts->lookups != NULL;
}

void hf__zk_hosts_finish(hf__zk_hosts *hosts)
{
    for (size_t i = 0; i < hosts->name_count; i++)
        hf__resolve_unref(hosts->lookups[i]);
    free(hosts->lookups);
    free(hosts->addresses);
}

static bool is_same(const hf__address *address, const struct addrinfo *found)
{
    return address->len == found->ai_addrlen && memcmp(&address->socket, found->ai_addr, address->len) == 0;
}

static void remove_missing(hf__zk_hosts *hosts, const hf__host_port *host, const struct addrinfo *list)
{
    size_t kept = 0;

    for (size_t i = 0; i < hosts->count; i++) {
        const struct addrinfo *found = list;
        while (found != NULL && !is_same(&hosts->addresses[i], found))
            found = found->ai_next;
        if (found != NULL || hosts->addresses[i].host != host)
            hosts->addresses[kept++] = hosts->addresses[i];
    }
    hosts->count = kept;
}

/* Puts a new address at a random position. When out of memory, leaves it to the next lookup. */
static void add(hf__zk_hosts *hosts, const hf__host_port *host, const struct addrinfo *found)
{
    hf__address *all;
    size_t       at;

    for (size_t i = 0; i < hosts->count; i++)
        if (hosts->addresses[i].host == host && is_same(&hosts->addresses[i], found))
            return;
    all = realloc(hosts->addresses, (hosts->count + 1) * sizeof *all);
    if (all == NULL)
        return;
    at = hosts->count > 0 ? (size_t)hf__random_below((int64_t)hosts->count + 1) : 0;
    memmove(all + at + 1, all + at, (hosts->count - at) * sizeof *all);
    all[at] = hf__address_of(host, found);
    hosts->addresses = all;
    hosts->count++;
}

/* The addresses that remain keep their order. Frees the list. */
static void replace_addresses(hf__zk_hosts *hosts, const hf__host_port *host, struct addrinfo *list)
{
    remove_missing(hosts, host, list);
    for (const struct addrinfo *found = list; found != NULL; found = found->ai_next)
        add(hosts, host, found);
    freeaddrinfo(list);
}

void hf__zk_hosts_refresh(hf__zk_hosts *hosts)
{
    int64_t now_us = hf__now_us();

    if (hosts->refreshed_us != 0 &&
        now_us < hf__after_ms(hosts->refreshed_us, hosts->count > 0 ? REFRESH_MS : RETRY_MS))
        return;
    hosts->refreshed_us = now_us;
    for (size_t i = 0; i < hosts->name_count; i++) {
        const hf__host_port *host = &hosts->names[i];
        struct addrinfo     *list = hf__resolve_numeric(host->name, host->port);
        if (list != NULL)
            replace_addresses(hosts, host, list);
        else if (hosts->lookups[i] == NULL)
            hosts->lookups[i] = hf__resolve_start(host->name, host->port);
    }
}

int hf__zk_hosts_collect(hf__zk_hosts *hosts)
{
    int fd = -1, error;

    for (size_t i = 0; i < hosts->name_count; i++) {
        struct addrinfo *list;
        if (hosts->lookups[i] == NULL)
            continue;
        if (!hf__resolve_take(hosts->lookups[i], &list, &error)) {
            fd = hf__resolve_fd(hosts->lookups[i]);
            continue;
        }
        if (list != NULL)
            replace_addresses(hosts, &hosts->names[i], list);
        hf__resolve_unref(hosts->lookups[i]);
        hosts->lookups[i] = NULL;
    }
    return fd;
}

void hf__zk_hosts_rotate(hf__zk_hosts *hosts)
{
    hf__address first = hosts->addresses[0];

    memmove(hosts->addresses, hosts->addresses + 1, (hosts->count - 1) * sizeof first);
    hosts->addresses[hosts->count - 1] = first;
}
