/* SPDX-License-Identifier: MIT */
/* See connection.h. */
#include "stores/etcd/net/connection.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/error.h"
#include "base/io/resolve.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/net/socket.h"

/* The times of a connection that is being opened. */
typedef struct steps {
    int64_t step_us, until_us, deadline_us, patience_ms;
} steps;

static void next_step(steps *s, bool replied)
{
    int64_t now_us = hf__now_us();

    if (replied)
        s->deadline_us = MAX(s->deadline_us, hf__after_ms(now_us, s->patience_ms));
    s->until_us = MIN(now_us + s->step_us, s->deadline_us);
}

/* Turns a failure of the stream into a status. */
static int explain(const hf__etcd_connection *c, int failure, hf_error *err)
{
    switch (failure) {
    case HF__STREAM_END:
        return hf__fail(err, HF_EUNREACHABLE, "etcd at %s closed the connection", c->address);
    case HF__STREAM_NO_MEMORY:
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection to etcd");
    case HF__STREAM_REFUSED:
        return HF_EREFUSED;
    default:
        return hf__fail_sys(err, HF_EUNREACHABLE, -failure, "the connection to etcd at %s broke", c->address);
    }
}

bool hf__etcd_connection_wait(const hf__etcd_connection *c, short events, int64_t until_us)
{
    struct pollfd fds[] = {{.fd = c->stream.fd, .events = events}, {.fd = c->stop_fd, .events = POLLIN}};
    int64_t       left_ms = hf__ms_until(until_us, hf__now_us());

    poll(fds, 2, (int)MIN(left_ms, HF_WAIT_SLICE_MS) + 1);
    return fds[1].revents == 0;
}

int hf__etcd_connection_flush(hf__etcd_connection *c, hf_error *err)
{
    bool queued = !c->plaintext.failed && hf__stream_queue(&c->stream, c->plaintext.bytes, c->plaintext.len);
    int  result = queued ? hf__stream_flush(&c->stream) : HF__STREAM_NO_MEMORY;

    c->plaintext.len = 0;
    return result < 0 ? explain(c, result, err) : HF_OK;
}

int hf__etcd_connection_read(hf__etcd_connection *c, hf__stream_sink *sink, void *arg, hf_error *err)
{
    int got = hf__stream_receive(&c->stream, 0, sink, arg, c->address, err);

    if (got < 0 && got != HF__STREAM_NOT_TAKEN)
        explain(c, got, err);
    return got;
}

/* Returns 0 or an errno. */
static int connect_address(hf__etcd_connection *c, const struct addrinfo *address, int64_t until_us)
{
    int sys;

    if (c->stream.fd >= 0)
        close(c->stream.fd);
    c->stream.fd = hf__socket_connect(address->ai_addr, address->ai_addrlen);
    if (c->stream.fd < 0)
        return -c->stream.fd;
    while ((sys = hf__socket_connected(c->stream.fd)) == EINPROGRESS)
        if (hf__now_us() >= until_us || !hf__etcd_connection_wait(c, POLLOUT, until_us))
            return ETIMEDOUT;
    return sys;
}

static int connect_any(hf__etcd_connection *c, const struct addrinfo *list, size_t rotation, int64_t until_us)
{
    const struct addrinfo *addresses[32];
    size_t                 count = 0;
    int                    sys = EHOSTUNREACH;

    for (; list != NULL && count < sizeof addresses / sizeof addresses[0]; list = list->ai_next)
        addresses[count++] = list;
    for (size_t i = 0; i < count && sys != 0 && sys != ETIMEDOUT; i++)
        sys = connect_address(c, addresses[(rotation + i) % count], until_us);
    return sys;
}

/* The server sends one flight, or two before TLS 1.3. */
static int handshake(hf__etcd_connection *c, steps *s, hf_error *err)
{
    bool replied = false;
    int  result;

    while ((result = hf__stream_secure(&c->stream, c->address, err)) == 0) {
        if (c->stream.has_answered && !replied)
            next_step(s, true);
        replied = c->stream.has_answered;
        if (hf__now_us() >= s->until_us || !hf__etcd_connection_wait(c, hf__stream_events(&c->stream), s->until_us))
            return hf__fail(err, HF_EUNREACHABLE, "etcd at %s did not finish the TLS handshake in time", c->address);
    }
    if (result < 0 && explain(c, result, err) == HF_EUNREACHABLE)
        return hf__fail(err, HF_EUNREACHABLE, "etcd at %s ended the TLS handshake; if it has no TLS, use etcd://",
                        c->address);
    next_step(s, true);
    return result < 0 ? err->status : HF_OK;
}

int hf__etcd_connection_open(hf__etcd_connection *c, const hf__etcd_endpoint *endpoint, int64_t *until_us,
                             hf_error *err)
{
    const hf__host_port *host = endpoint->host;
    steps                s = {*until_us - hf__now_us(), *until_us, endpoint->deadline_us, endpoint->patience_ms};
    struct addrinfo     *list;
    int                  sys, status;

    *c = (hf__etcd_connection){.stream.fd = -1, .stop_fd = endpoint->stop_fd};
    snprintf(c->address, sizeof c->address, strchr(host->name, ':') != NULL ? "[%s]:%s" : "%s:%s", host->name,
             host->port);
    if (endpoint->tls != NULL && hf__tls_new(&c->stream.tls, endpoint->tls, host->name, err) != HF_OK)
        return err->status;
    list = hf__resolve_until(host->name, host->port, c->stop_fd, s.deadline_us, err);
    if (list == NULL)
        return err->status;
    next_step(&s, false);
    sys = connect_any(c, list, endpoint->rotation, s.until_us);
    freeaddrinfo(list);
    if (sys != 0)
        return hf__fail_sys(err, HF_EUNREACHABLE, sys, "cannot connect to etcd at %s", c->address);
    next_step(&s, false); /* the kernel of a stopped server accepts connections too */
    status = c->stream.tls != NULL ? handshake(c, &s, err) : HF_OK;
    *until_us = s.until_us;
    return status;
}

void hf__etcd_connection_close(hf__etcd_connection *c)
{
    hf__stream_close(&c->stream);
    hf__buffer_finish(&c->plaintext);
}
