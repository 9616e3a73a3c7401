/* SPDX-License-Identifier: MIT */
/* Stream sockets. See socket.h. */
#include "stores/net/socket.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>

#include "base/os/poll.h"
#include "base/os/socket.h"
#include "base/time/clock.h"

/* A firewall may drop a connection silently. TCP keepalive probes an idle connection after 2 s and gives up after
 * two unanswered probes, so a waiter that only listens notices within 4 s. */
#define KEEP_IDLE_S 2
#define KEEP_INTERVAL_S 1
#define KEEP_COUNT 2

#define ACK_TIMEOUT_MIN_MS 300 /* a peer acknowledges data within 200 ms plus a round trip */

hf__address hf__address_of(const hf__host_port *host, const struct addrinfo *found)
{
    hf__address address = {.host = host, .len = found->ai_addrlen};

    memcpy(&address.socket, found->ai_addr, found->ai_addrlen);
    return address;
}

int hf__socket_connect(const hf__address *address)
{
    int fd = hf__os_socket(address->socket.ss_family);
    int result;

    if (fd < 0)
        return -errno;
    if (hf__os_connect(fd, (const struct sockaddr *)&address->socket, address->len) == 0)
        return fd;
    result = errno;
    hf__os_close_socket(fd);
    return -result;
}

bool hf__socket_is_exhausted(int error)
{
    return error == EMFILE || error == ENFILE || error == ENOMEM || error == ENOBUFS;
}

/* Errors are ignored, because a Unix socket does not have the TCP options. */
static void configure(int fd)
{
    const int on = 1;

    hf__os_allow_waits(fd);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, (const void *)&on, sizeof on);
    hf__os_keep_alive(fd, KEEP_IDLE_S, KEEP_INTERVAL_S, KEEP_COUNT);
}

void hf__socket_set_ack_timeout(int fd, int64_t server_timeout_ms)
{
    int64_t ms = server_timeout_ms / 3, min_ms = ACK_TIMEOUT_MIN_MS + 3 * hf__os_round_trip_us(fd) / HF_US_PER_MS;

    hf__os_set_ack_timeout(fd, ms > min_ms ? ms : min_ms);
}

int hf__socket_connected(int fd)
{
    if (hf__socket_wait(fd, POLLOUT, 0) == 0)
        return EINPROGRESS;
    int error = hf__os_connect_result(fd);
    if (error == 0)
        configure(fd);
    return error;
}

int64_t hf__socket_send(int fd, const void *bytes, size_t len)
{
    ssize_t sent;

    do
        sent = hf__os_send(fd, bytes, len);
    while (sent < 0 && errno == EINTR);
    if (sent >= 0)
        return sent;
    return errno == EAGAIN || errno == EWOULDBLOCK ? 0 : -errno;
}

short hf__socket_wait(int fd, short events, int64_t until_us)
{
    struct pollfd one = {.fd = fd, .events = events};
    int64_t       left_us = until_us > 0 ? until_us - hf__now_us() : 0;

    if (left_us > HF__SOCKET_SLICE_MS * HF_US_PER_MS)
        left_us = HF__SOCKET_SLICE_MS * HF_US_PER_MS;
    return hf__poll(&one, 1, left_us) > 0 ? one.revents : 0;
}

int64_t hf__socket_receive(int fd, void *bytes, size_t size, int64_t until_us)
{
    bool    far = until_us > 0 && until_us - hf__now_us() > HF__SOCKET_SLICE_MS * HF_US_PER_MS;
    ssize_t got;

    if (!far && until_us > 0 && hf__socket_wait(fd, POLLIN, until_us) == 0)
        return HF__SOCKET_NOTHING;
    got = hf__os_receive(fd, bytes, size, far);
    if (got > 0)
        return got;
    if (got == 0)
        return HF__SOCKET_END;
    return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR ? HF__SOCKET_NOTHING : -errno;
}

void hf__socket_reset_on_close(int fd)
{
    const struct linger none = {.l_onoff = 1, .l_linger = 0};

    setsockopt(fd, SOL_SOCKET, SO_LINGER, (const void *)&none, sizeof none);
}
