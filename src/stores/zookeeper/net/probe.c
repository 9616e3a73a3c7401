/* SPDX-License-Identifier: MIT */
/* See probe.h. */
#include "stores/zookeeper/net/probe.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/time/clock.h"

#define QUIET_MS 300 /* a server that rejects a connection has closed it by then */
#define ENVIRONMENT_MAX 65536

static bool await(int fd, short events, int64_t until_us)
{
    while (hf__socket_wait(fd, events, until_us) == 0)
        if (hf__now_us() >= until_us)
            return false;
    return true;
}

static int probe_socket(int fd, int64_t until_us)
{
    int64_t quiet_us;
    int     sys = await(fd, POLLOUT, until_us) ? hf__socket_connected(fd) : ETIMEDOUT;
    char    byte;

    if (sys != 0) /* a server may accept and reset the connection before this thread runs again */
        return sys == ECONNRESET || sys == EPIPE ? HF__ZK_PORT_REJECTS : HF__ZK_PORT_CLOSED;
    quiet_us = hf__after_ms(hf__now_us(), QUIET_MS);
    if (!await(fd, POLLIN, MIN(quiet_us, until_us)))
        return HF__ZK_PORT_ACCEPTS;
    return hf__socket_receive(fd, &byte, 1, 0) > 0 ? HF__ZK_PORT_GREETS : HF__ZK_PORT_REJECTS;
}

int hf__zk_probe(const hf__address *addresses, size_t count, int64_t until_us)
{
    int highest = HF__ZK_PORT_CLOSED;

    for (size_t i = 0; i < count && hf__now_us() < until_us; i++) {
        int fd = hf__socket_connect(&addresses[i]), result;
        if (fd < 0)
            continue;
        result = probe_socket(fd, until_us);
        highest = MAX(highest, result);
        close(fd);
    }
    return highest;
}

/* The server closes the connection after its answer. */
static void read_environment(int fd, hf__buffer *text, int64_t until_us)
{
    char    part[2048];
    int64_t got = 0;

    if (!await(fd, POLLOUT, until_us) || hf__socket_connected(fd) != 0 || hf__socket_send(fd, "envi", 4) != 4)
        return;
    while (got >= 0 && hf__buffer_add(text, part, (size_t)got) && text->len < ENVIRONMENT_MAX &&
           hf__now_us() < until_us)
        got = hf__socket_receive(fd, part, sizeof part, until_us);
}

int64_t hf__zk_probe_heap(const hf__address *address, int64_t until_us)
{
    int         fd = hf__socket_connect(address);
    hf__buffer  text = {.bytes = NULL};
    const char *line;
    unsigned    mib = 0;
    char        unit = 0;

    if (fd < 0)
        return 0;
    read_environment(fd, &text, until_us);
    close(fd);
    line = text.len > 0 ? strstr(text.bytes, "\nos.memory.max=") : NULL;
    if (line == NULL || sscanf(line, " os.memory.max=%8u%c", &mib, &unit) != 2 || unit != 'M')
        mib = 0;
    hf__buffer_finish(&text);
    return (int64_t)mib << 20;
}
