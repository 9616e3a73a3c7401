/* SPDX-License-Identifier: MIT */
/* See hosts.h. */
#include "stores/zookeeper/net/hosts.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "stores/zookeeper/net/interpose.h"

#define NAME_SIZE 300
#define QUIET_MS 300 /* a server that rejects a connection has closed it by then */

/* Splits the `len` bytes of "[::1]:2181" or "host:2181", and strips the brackets. */
static bool split(const char *host, size_t len, char *name, char *port)
{
    size_t      colon = len;
    const char *from = host;
    size_t      name_len;

    while (colon > 0 && host[colon - 1] != ':')
        colon--;
    if (colon == 0)
        return false;
    name_len = colon - 1;
    if (name_len > 1 && from[0] == '[' && from[name_len - 1] == ']') {
        from++;
        name_len -= 2;
    }
    if (name_len == 0 || name_len >= NAME_SIZE || len - colon >= NI_MAXSERV)
        return false;
    snprintf(name, NAME_SIZE, "%.*s", (int)name_len, from);
    snprintf(port, NI_MAXSERV, "%.*s", (int)(len - colon), host + colon);
    return true;
}

static void append_addresses(FILE *out, const char *host, size_t len)
{
    struct addrinfo  hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_ADDRCONFIG};
    struct addrinfo *found = NULL;
    char             name[NAME_SIZE], port[NI_MAXSERV], number[NI_MAXHOST];

    if (!split(host, len, name, port) || hf__zk_resolve(name, port, &hints, &found) != 0)
        return;
    for (const struct addrinfo *a = found; a != NULL; a = a->ai_next)
        if (getnameinfo(a->ai_addr, a->ai_addrlen, number, sizeof number, NULL, 0, NI_NUMERICHOST) == 0)
            fprintf(out, "%s%s:%s", ftell(out) > 0 ? "," : "", number, port);
    freeaddrinfo(found);
}

char *hf__zk_hosts_resolve(const char *hosts)
{
    char  *text = NULL;
    size_t size = 0;
    FILE  *out = open_memstream(&text, &size);

    if (out == NULL)
        return NULL;
    for (size_t len; *hosts != '\0'; hosts += len + (hosts[len] == ',')) {
        len = strcspn(hosts, ",");
        append_addresses(out, hosts, len);
    }
    if (fclose(out) == 0 && size > 0)
        return text;
    free(text);
    return NULL;
}

static bool await(int fd, short events, int64_t until_us)
{
    struct pollfd p = {.fd = fd, .events = events};

    return poll(&p, 1, (int)hf__ms_until(until_us, hf__now_us())) > 0;
}

static int probe_socket(int fd, const struct addrinfo *to, int64_t until_us)
{
    int64_t   quiet_us;
    int       error = 0;
    socklen_t len = sizeof error;
    char      byte;

    if (connect(fd, to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS)
        return HF__ZK_PORT_CLOSED;
    if (!await(fd, POLLOUT, until_us) || getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0 || error != 0)
        return HF__ZK_PORT_CLOSED;
    quiet_us = hf__after_ms(hf__now_us(), QUIET_MS);
    if (!await(fd, POLLIN, quiet_us < until_us ? quiet_us : until_us))
        return HF__ZK_PORT_ACCEPTS;
    return recv(fd, &byte, 1, MSG_DONTWAIT) > 0 ? HF__ZK_PORT_GREETS : HF__ZK_PORT_REJECTS;
}

static int probe_address(const char *host, size_t len, int64_t until_us)
{
    struct addrinfo  hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct addrinfo *to = NULL;
    char             name[NAME_SIZE], port[NI_MAXSERV];
    int              fd, result = HF__ZK_PORT_CLOSED;

    if (!split(host, len, name, port) || hf__zk_resolve(name, port, &hints, &to) != 0)
        return HF__ZK_PORT_CLOSED;
    fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0) {
        result = probe_socket(fd, to, until_us);
        close(fd);
    }
    freeaddrinfo(to);
    return result;
}

int hf__zk_hosts_probe(const char *addresses, int64_t until_us)
{
    int highest = HF__ZK_PORT_CLOSED;

    for (size_t len; *addresses != '\0' && hf__now_us() < until_us; addresses += len + (addresses[len] == ',')) {
        int result = probe_address(addresses, len = strcspn(addresses, ","), until_us);
        highest = result > highest ? result : highest;
    }
    return highest;
}
