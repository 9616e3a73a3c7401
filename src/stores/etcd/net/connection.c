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
#include "stores/shared/transport/socket.h"

#define CHUNK_SIZE 4096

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

static int no_memory(hf_error *err)
{
    return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection to etcd");
}

static int closed_by_peer(const hf__etcd_connection *c, hf_error *err)
{
    return hf__fail(err, HF_EUNREACHABLE, "etcd at %s closed the connection", c->address);
}

static int broken(const hf__etcd_connection *c, int sys, hf_error *err)
{
    return hf__fail_sys(err, HF_EUNREACHABLE, sys, "the connection to etcd at %s broke", c->address);
}

bool hf__etcd_connection_wait(const hf__etcd_connection *c, short events, int64_t until_us)
{
    struct pollfd fds[] = {{.fd = c->fd, .events = events}, {.fd = c->stop_fd, .events = POLLIN}};
    int64_t       left_ms = hf__ms_until(until_us, hf__now_us());

    poll(fds, 2, (int)MIN(left_ms, HF_WAIT_SLICE_MS) + 1);
    return fds[1].revents == 0;
}

static bool encode_output(hf__etcd_connection *c)
{
    char   chunk[CHUNK_SIZE];
    size_t len = c->plaintext.len;

    c->plaintext.len = 0;
    if (c->tls == NULL)
        return len == 0 || hf__buffer_add(&c->unsent, c->plaintext.bytes, len);
    if (!hf__tls_write(c->tls, c->plaintext.bytes, len))
        return false;
    while ((len = hf__tls_drain(c->tls, chunk, sizeof chunk)) > 0)
        hf__buffer_add(&c->unsent, chunk, len);
    return !c->unsent.failed;
}

int hf__etcd_connection_flush(hf__etcd_connection *c, hf_error *err)
{
    int64_t sent;

    if (c->plaintext.failed || !encode_output(c))
        return no_memory(err);
    if (c->unsent.len == 0)
        return HF_OK;
    sent = hf__socket_send(c->fd, c->unsent.bytes, c->unsent.len);
    if (sent < 0)
        return broken(c, (int)-sent, err);
    c->unsent.len -= (size_t)sent;
    memmove(c->unsent.bytes, c->unsent.bytes + sent, c->unsent.len);
    return HF_OK;
}

/* With TLS, the bytes also go to the TLS session. */
static int64_t receive(hf__etcd_connection *c, char *bytes, size_t size, hf_error *err)
{
    int64_t got = hf__socket_receive(c->fd, bytes, size, 0);

    if (got < 0)
        return got == HF__SOCKET_END ? closed_by_peer(c, err) : broken(c, (int)-got, err);
    return got == 0 || c->tls == NULL || hf__tls_feed(c->tls, bytes, (size_t)got) ? got : no_memory(err);
}

int64_t hf__etcd_connection_read(hf__etcd_connection *c, char *bytes, size_t size, hf_error *err)
{
    int64_t got = receive(c, bytes, size, err);
    size_t  used = 0;

    if (got < 0 || c->tls == NULL)
        return got;
    while (used < size && (got = hf__tls_read(c->tls, bytes + used, size - used, c->address, err)) > 0)
        used += (size_t)got;
    if (got == HF__TLS_END)
        return closed_by_peer(c, err);
    return got < 0 ? got : (int64_t)used;
}

/* Returns 0 or an errno. */
static int connect_address(hf__etcd_connection *c, const struct addrinfo *address, int64_t until_us)
{
    int sys;

    if (c->fd >= 0)
        close(c->fd);
    c->fd = hf__socket_connect(address->ai_addr, address->ai_addrlen);
    if (c->fd < 0)
        return -c->fd;
    while ((sys = hf__socket_connected(c->fd)) == EINPROGRESS)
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
    char    chunk[CHUNK_SIZE];
    int64_t got;
    int     done;

    for (bool replied = false; (done = hf__tls_handshake(c->tls, c->address, err)) == 0; replied |= got > 0) {
        if (hf__etcd_connection_flush(c, err) != HF_OK)
            return err->status;
        if (hf__now_us() >= s->until_us || !hf__etcd_connection_wait(c, POLLIN, s->until_us))
            return hf__fail(err, HF_EUNREACHABLE, "etcd at %s did not finish the TLS handshake in time", c->address);
        if ((got = receive(c, chunk, sizeof chunk, err)) == HF_EUNREACHABLE)
            return hf__fail(err, HF_EUNREACHABLE, "etcd at %s ended the TLS handshake; if it has no TLS, use etcd://",
                            c->address);
        if (got > 0 && !replied)
            next_step(s, true);
    }
    next_step(s, true);
    return done < 0 ? done : HF_OK;
}

int hf__etcd_connection_open(hf__etcd_connection *c, const hf__etcd_endpoint *endpoint, int64_t *until_us,
                             hf_error *err)
{
    const hf__host_port *host = endpoint->host;
    steps                s = {*until_us - hf__now_us(), *until_us, endpoint->deadline_us, endpoint->patience_ms};
    struct addrinfo     *list;
    int                  sys, status;

    *c = (hf__etcd_connection){.fd = -1, .stop_fd = endpoint->stop_fd};
    snprintf(c->address, sizeof c->address, strchr(host->name, ':') != NULL ? "[%s]:%s" : "%s:%s", host->name,
             host->port);
    if (endpoint->tls != NULL && hf__tls_new(&c->tls, endpoint->tls, host->name, err) != HF_OK)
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
    status = c->tls != NULL ? handshake(c, &s, err) : HF_OK;
    *until_us = s.until_us;
    return status;
}

void hf__etcd_connection_close(hf__etcd_connection *c)
{
    if (c->fd >= 0)
        close(c->fd);
    hf__tls_free(c->tls);
    hf__buffer_finish(&c->plaintext);
    hf__buffer_finish(&c->unsent);
}
