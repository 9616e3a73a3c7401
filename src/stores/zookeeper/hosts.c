/* SPDX-License-Identifier: MIT */
/* See hosts.h. */
#include "stores/zookeeper/hosts.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "stores/zookeeper/libcalls.h"

#define NAME_ROOM 300
#define QUIET_MS 300 /* a server that rejects a connection has closed it by then */

/* Splits the `len` bytes of "[::1]:2181" or "host:2181", and strips the brackets. */
static bool split(const char *one, size_t len, char *name, char *port)
{
    size_t      colon = len;
    const char *from = one;
    size_t      name_len;

    while (colon > 0 && one[colon - 1] != ':')
        colon--;
    if (colon == 0)
        return false;
    name_len = colon - 1;
    if (name_len > 1 && from[0] == '[' && from[name_len - 1] == ']') {
        from++;
        name_len -= 2;
    }
    if (name_len == 0 || name_len >= NAME_ROOM || len - colon >= NI_MAXSERV)
        return false;
    snprintf(name, NAME_ROOM, "%.*s", (int)name_len, from);
    snprintf(port, NI_MAXSERV, "%.*s", (int)(len - colon), one + colon);
    return true;
}

static void add(FILE *all, const char *one, size_t len)
{
    struct addrinfo  hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_ADDRCONFIG};
    struct addrinfo *found = NULL;
    char             name[NAME_ROOM], port[NI_MAXSERV], number[NI_MAXHOST];

    if (!split(one, len, name, port) || hf__zk_resolve(name, port, &hints, &found) != 0)
        return;
    for (const struct addrinfo *a = found; a != NULL; a = a->ai_next)
        if (getnameinfo(a->ai_addr, a->ai_addrlen, number, sizeof number, NULL, 0, NI_NUMERICHOST) == 0)
            fprintf(all, "%s%s:%s", ftell(all) > 0 ? "," : "", number, port);
    freeaddrinfo(found);
}

char *hf__zk_hosts_resolve(const char *hosts)
{
    char  *text = NULL;
    size_t size = 0;
    FILE  *all = open_memstream(&text, &size);

    if (all == NULL)
        return NULL;
    for (size_t len; *hosts != '\0'; hosts += len + (hosts[len] == ',')) {
        len = strcspn(hosts, ",");
        add(all, hosts, len);
    }
    if (fclose(all) == 0 && size > 0)
        return text;
    free(text);
    return NULL;
}

static bool await(int fd, short events, int64_t until_us)
{
    struct pollfd p = {.fd = fd, .events = events};

    return poll(&p, 1, (int)hf__ms_until(until_us, hf__now_us())) > 0;
}

static int listen_to(int fd, const struct addrinfo *to, int64_t until_us)
{
    int64_t   quiet_us;
    int       error = 0;
    socklen_t len = sizeof error;
    char      byte;

    if (connect(fd, to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS)
        return HF__ZK_NOBODY;
    if (!await(fd, POLLOUT, until_us) || getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0 || error != 0)
        return HF__ZK_NOBODY;
    quiet_us = hf__after_ms(hf__now_us(), QUIET_MS);
    if (!await(fd, POLLIN, quiet_us < until_us ? quiet_us : until_us))
        return HF__ZK_LISTENER;
    return recv(fd, &byte, 1, MSG_DONTWAIT) > 0 ? HF__ZK_TALKER : HF__ZK_CROWDED;
}

static int try_one(const char *one, size_t len, int64_t until_us)
{
    struct addrinfo  hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct addrinfo *to = NULL;
    char             name[NAME_ROOM], port[NI_MAXSERV];
    int              fd, shown = HF__ZK_NOBODY;

    if (!split(one, len, name, port) || hf__zk_resolve(name, port, &hints, &to) != 0)
        return HF__ZK_NOBODY;
    fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0) {
        shown = listen_to(fd, to, until_us);
        close(fd);
    }
    freeaddrinfo(to);
    return shown;
}

int hf__zk_hosts_try(const char *addresses, int64_t until_us)
{
    int most = HF__ZK_NOBODY;

    for (size_t len; *addresses != '\0' && hf__now_us() < until_us; addresses += len + (addresses[len] == ',')) {
        int shown = try_one(addresses, len = strcspn(addresses, ","), until_us);
        most = shown > most ? shown : most;
    }
    return most;
}
