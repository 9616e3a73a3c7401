/* SPDX-License-Identifier: MIT */
/*
 * An open link: what is to be sent, what came, and the end. How it is opened is in opening.c; the struct that both know
 * is in link_parts.h.
 */
#include "stores/redis/net/connection.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/resolve.h"
#include "stores/redis/net/handshake.h"
#include "stores/redis/net/socket.h"
#include "stores/redis/net/tls.h"
#include "stores/redis/protocol/reader.h"

#define LINK_IN 16384
#define LINK_WHERE 400

#define DRAIN_STEP 16384
#define OUT_KEEP (256u << 10) /* a buffer that had to be larger than this is given back when it is empty */

#define AGAIN_MS 10 /* a Unix socket with a full queue */

enum hf__link_stage {
    HF__STAGE_HOST = 0, /* the next host's name */
    HF__STAGE_RESOLVE,
    HF__STAGE_ADDRESS, /* the next address of this host */
    HF__STAGE_CONNECT,
    HF__STAGE_SHAKE,
    HF__STAGE_HELLO,
    HF__STAGE_OPEN,
    HF__STAGE_FAILED,
};

struct hf__link {
    const hf__redis_config *config;
    hf__at                 *at;
    hf__hosts              *hosts; /* the place when opening began */
    int                     fd;    /* -1: none */
    hf__tls                *tls;
    hf__redis_facts         facts;
    char                    where[LINK_WHERE];

    /* Opening. */
    int              stage;
    int64_t          deadline_us; /* of all of it */
    int64_t          until_us;    /* of this address or name */
    size_t           host;        /* the one after the one being tried */
    hf__resolve     *resolve;
    struct addrinfo *list, *next; /* addresses of this host; the next to try */
    bool             again;       /* this address asks to be tried again soon (until_us says when) */
    hf__hello        hello;
    hf_error         why; /* the failure worth telling so far */

    /* The writing half. */
    char  *out;
    size_t out_from, out_len, out_room;

    /* The reading half. */
    hf__reader reader;
    char       in[LINK_IN];
};

void hf__link_doubt(const hf__link *link)
{
    hf__at_doubt(link->at, link->hosts);
}

/* For errors: what it leads to. */
static const char *peer_kind(const hf__link *link)
{
    return link->config->is_sentinel ? "Sentinel" : "Redis server";
}

int hf__link_fd(const hf__link *link)
{
    return link->fd;
}

const hf__redis_facts *hf__link_facts(const hf__link *link)
{
    return &link->facts;
}

const char *hf__link_where(const hf__link *link)
{
    return link->where;
}

void hf__link_interrupt(hf__link *link)
{
    if (link->fd >= 0)
        shutdown(link->fd, SHUT_RDWR);
}

void hf__link_hurry(hf__link *link)
{
    hf__socket_hurry(link->fd, link->config->server_timeout_ms);
}

/* ---- writing ---- */

static bool make_room(hf__link *link, size_t more)
{
    size_t room = link->out_room > 0 ? link->out_room : 4096;
    char  *longer;

    if (link->out_from > 0 && link->out_from + link->out_len + more > link->out_room) {
        memmove(link->out, link->out + link->out_from, link->out_len);
        link->out_from = 0;
    }
    if (link->out_len + more <= link->out_room)
        return true;
    while (room < link->out_len + more)
        room *= 2;
    longer = realloc(link->out, room);
    if (longer == NULL)
        return false;
    link->out = longer;
    link->out_room = room;
    return true;
}

bool hf__link_queue(hf__link *link, const void *text, size_t len)
{
    if (link->tls != NULL)
        return hf__tls_write(link->tls, text, len);
    if (!make_room(link, len))
        return false;
    memcpy(link->out + link->out_from + link->out_len, text, len);
    link->out_len += len;
    return true;
}

/* Moves what TLS has ready into the buffer. Without memory it stays where it is. */
static void drain_tls(hf__link *link)
{
    size_t got;

    while (link->tls != NULL && make_room(link, DRAIN_STEP)) {
        got = hf__tls_drain(link->tls, link->out + link->out_from + link->out_len, DRAIN_STEP);
        link->out_len += got;
        if (got == 0)
            return;
    }
}

int hf__link_flush(hf__link *link, hf_error *err)
{
    drain_tls(link);
    while (link->out_len > 0) {
        int64_t sent = hf__socket_send(link->fd, link->out + link->out_from, link->out_len);

        if (sent < 0)
            return hf__fail_sys(err, HF_EUNREACHABLE, (int)-sent, "lost the connection to the %s %s", peer_kind(link),
                                link->where);
        if (sent == 0)
            return HF_OK;
        link->out_from += (size_t)sent;
        link->out_len -= (size_t)sent;
    }
    link->out_from = 0;
    if (link->out_room > OUT_KEEP) {
        free(link->out);
        link->out = NULL;
        link->out_room = 0;
    }
    return HF_OK;
}

bool hf__link_unsent(const hf__link *link)
{
    return link->out_len > 0 || (link->tls != NULL && hf__tls_to_drain(link->tls) > 0);
}

/* ---- reading ---- */

static int tell_end(const hf__link *link, hf_error *err)
{
    return hf__fail(err, HF_EUNREACHABLE, "the %s %s closed the connection", peer_kind(link), link->where);
}

static int feed(hf__link *link, const void *bytes, size_t len, hf_error *err)
{
    if (hf__reader_feed(&link->reader, bytes, len))
        return HF_OK;
    return hf__fail(err, HF_EEXHAUSTED, "out of memory for what the %s %s sends", peer_kind(link), link->where);
}

static int feed_plain(hf__link *link, const void *bytes, size_t len, hf_error *err)
{
    char    plain[LINK_IN];
    int64_t got;

    if (!hf__tls_feed(link->tls, bytes, len))
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for what the %s %s sends", peer_kind(link), link->where);
    while ((got = hf__tls_read(link->tls, plain, sizeof plain, link->where, err)) > 0)
        if (feed(link, plain, (size_t)got, err) != HF_OK)
            return HF_EEXHAUSTED;
    if (got == HF__TLS_END)
        return tell_end(link, err);
    return (int)got;
}

int hf__link_fill(hf__link *link, int64_t until_us, hf_error *err)
{
    return hf__link_fill_but(link, until_us, NULL, NULL, err);
}

int hf__link_fill_but(hf__link *link, int64_t until_us, hf__link_take *take, void *arg, hf_error *err)
{
    int64_t got = hf__socket_receive(link->fd, link->in, sizeof link->in, until_us);
    size_t  taken = 0;
    int     status;

    if (got == HF__SOCKET_NOTHING)
        return 0;
    if (got == HF__SOCKET_END)
        return tell_end(link, err);
    if (got < 0)
        return hf__fail_sys(err, HF_EUNREACHABLE, (int)-got, "lost the connection to the %s %s", peer_kind(link),
                            link->where);
    if (take != NULL && link->tls == NULL && hf__reader_is_between(&link->reader))
        taken = take(arg, link->in, (size_t)got);
    if (taken == (size_t)got)
        return 1;
    status = link->tls != NULL ? feed_plain(link, link->in, (size_t)got, err)
                               : feed(link, link->in + taken, (size_t)got - taken, err);
    if (status < 0 && link->stage == HF__STAGE_OPEN) {
        status = HF_EUNREACHABLE; /* it was good before: the next connection will tell */
        if (err != NULL)
            err->status = status;
    }
    return status < 0 ? status : 1;
}

int hf__link_next(hf__link *link, redisReply **reply, hf_error *err)
{
    const char *why = NULL;

    if (hf__reader_next(&link->reader, reply, &why))
        return HF_OK;
    return hf__fail(err, HF_EUNREACHABLE, "%s does not answer like a %s: %s", link->where, peer_kind(link), why);
}

/* The cheap look first. What has come may stand before the end, with TLS for one. */
bool hf__link_is_dead(const hf__link *link)
{
    char byte;

    if (recv(link->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
        return false;
    return (hf__socket_wait(link->fd, POLLRDHUP, 0) & (POLLRDHUP | POLLHUP | POLLERR)) != 0;
}

/* ---- the end ---- */

/* Ends the connection, if there is one, and what belongs to it; the link may try another address. */
static void disconnect(hf__link *link)
{
    if (link->fd >= 0)
        close(link->fd);
    link->fd = -1;
    hf__tls_free(link->tls);
    link->tls = NULL;
    hf__reader_finish(&link->reader);
    hf__hello_finish(&link->hello);
    link->out_from = link->out_len = 0;
}

void hf__link_close(hf__link *link)
{
    if (link == NULL)
        return;
    disconnect(link);
    hf__resolve_leave(link->resolve);
    if (link->list != NULL)
        freeaddrinfo(link->list);
    if (link->out != NULL)
        explicit_bzero(link->out, link->out_room);
    free(link->out);
    hf__hosts_leave(link->hosts);
    free(link);
}

void hf__link_reset(hf__link *link)
{
    if (link != NULL && link->fd >= 0)
        hf__socket_harden(link->fd);
    hf__link_close(link);
}

/* ---- opening ---- */

/* What a stage says: it is done and another stage is set, or it waits for hf__link_wants(), or this address (or name)
 * failed with link->why set. */
enum outcome { ONWARD, WAITS, FAILS };

hf__link *hf__link_new(const hf__redis_config *config, hf__at *at, int64_t deadline_us)
{
    hf__link *link = calloc(1, sizeof *link);

    if (link == NULL)
        return NULL;
    link->config = config;
    link->at = at;
    link->hosts = hf__at_take(at);
    link->fd = -1;
    link->deadline_us = deadline_us;
    link->until_us = deadline_us;
    link->why.status = HF_OK;
    snprintf(link->where, sizeof link->where, "%s", config->path != NULL ? config->path : link->hosts->list[0].name);
    return link;
}

/* A server that refuses us is more worth telling than the one after it that cannot be reached. */
static void note(hf__link *link, const hf_error *err)
{
    if (link->why.status != HF_EREFUSED)
        link->why = *err;
}

static enum outcome fail(hf__link *link, const hf_error *err)
{
    note(link, err);
    return FAILS;
}

static enum outcome fail_sys(hf__link *link, int sys, const char *what)
{
    hf_error err;
    bool     ours = sys == EMFILE || sys == ENFILE || sys == ENOMEM || sys == ENOBUFS;

    hf__fail_sys(&err, ours ? HF_EEXHAUSTED : HF_EUNREACHABLE, sys, "%s the %s %s", what, peer_kind(link), link->where);
    return fail(link, &err);
}

/* This address's share of the time. */
static void share_time(hf__link *link)
{
    int64_t now_us = hf__now_us();
    size_t  others = link->hosts->count - link->host;

    for (struct addrinfo *a = link->next; a != NULL; a = a->ai_next)
        others++;
    if (link->config->path != NULL)
        others = 0;
    link->until_us = link->deadline_us;
    if (others > 0 && link->deadline_us > now_us && link->deadline_us != HF_NEVER_US)
        link->until_us = now_us + (link->deadline_us - now_us) / (int64_t)(others + 1);
}

/* ---- names and addresses ---- */

static void name_address(hf__link *link, const struct addrinfo *address)
{
    const hf__redis_host *host = &link->hosts->list[link->host - 1];
    char                  text[64] = "";

    if (address != NULL &&
        getnameinfo(address->ai_addr, address->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST) != 0)
        text[0] = '\0';
    if (strchr(host->name, ':') != NULL)
        snprintf(link->where, sizeof link->where, "[%.255s]:%s", host->name, host->port);
    else if (text[0] == '\0' || strcmp(text, host->name) == 0)
        snprintf(link->where, sizeof link->where, "%.255s:%s", host->name, host->port);
    else
        snprintf(link->where, sizeof link->where, "%.255s:%s (%s)", host->name, host->port, text);
}

static enum outcome try_host(hf__link *link)
{
    const hf__redis_host *host;

    if (link->list != NULL)
        freeaddrinfo(link->list);
    link->list = link->next = NULL;
    if (link->config->path != NULL) {
        link->stage = link->host++ == 0 ? HF__STAGE_ADDRESS : HF__STAGE_FAILED;
        return ONWARD;
    }
    if (link->host == link->hosts->count) {
        link->stage = HF__STAGE_FAILED;
        return ONWARD;
    }
    host = &link->hosts->list[link->host++];
    name_address(link, NULL);
    link->list = link->next = hf__resolve_numeric(host->name, host->port);
    if (link->list != NULL) {
        link->stage = HF__STAGE_ADDRESS;
        return ONWARD;
    }
    link->resolve = hf__resolve_start(host->name, host->port);
    if (link->resolve == NULL)
        return fail_sys(link, errno, "cannot resolve the name of");
    link->stage = HF__STAGE_RESOLVE;
    share_time(link);
    return ONWARD;
}

static enum outcome await_name(hf__link *link)
{
    hf_error err;
    int      error = 0;

    if (!hf__resolve_take(link->resolve, &link->list, &error)) {
        if (hf__now_us() < link->until_us)
            return WAITS;
        hf__fail(&err, HF_EUNREACHABLE, "the name of the %s %s was not resolved in time", peer_kind(link), link->where);
        error = EAI_AGAIN;
    } else if (error != 0) {
        hf__fail(&err, HF_EUNREACHABLE, "cannot resolve the name of the %s %s: %s", peer_kind(link), link->where,
                 error == EAI_SYSTEM ? "system error" : gai_strerror(error));
    }
    hf__resolve_leave(link->resolve);
    link->resolve = NULL;
    link->next = link->list;
    link->stage = HF__STAGE_ADDRESS;
    return error != 0 ? fail(link, &err) : ONWARD;
}

/* ---- connect ---- */

static enum outcome begin_connect(hf__link *link, const struct sockaddr *address, socklen_t len)
{
    int fd = hf__socket_connect(address, len);

    link->again = fd == -EAGAIN && address->sa_family == AF_UNIX;
    if (link->again) {
        link->stage = HF__STAGE_CONNECT;
        return ONWARD;
    }
    if (fd < 0)
        return fail_sys(link, -fd, "cannot connect to");
    link->fd = fd;
    link->stage = HF__STAGE_CONNECT;
    return ONWARD;
}

static enum outcome connect_socket(hf__link *link)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    memcpy(address.sun_path, link->config->path, strlen(link->config->path) + 1); /* its length was checked */
    return begin_connect(link, (const struct sockaddr *)&address, sizeof address);
}

static enum outcome try_address(hf__link *link)
{
    struct addrinfo *address = link->next;

    if (link->config->path != NULL) {
        if (link->why.status != HF_OK) { /* there is but one */
            link->stage = HF__STAGE_FAILED;
            return ONWARD;
        }
        share_time(link);
        return connect_socket(link);
    }
    if (address == NULL) {
        link->stage = HF__STAGE_HOST;
        return ONWARD;
    }
    link->next = address->ai_next;
    share_time(link);
    name_address(link, address);
    return begin_connect(link, address->ai_addr, address->ai_addrlen);
}

static enum outcome tell_timeout(hf__link *link, const char *hint)
{
    hf_error err;

    hf__fail(&err, HF_EUNREACHABLE, "the %s %s did not answer in time%s", peer_kind(link), link->where, hint);
    return fail(link, &err);
}

static enum outcome await_connect(hf__link *link)
{
    bool     late = hf__now_us() >= link->until_us;
    hf_error err;
    int      result;

    if (link->again && !late)
        return connect_socket(link);
    result = link->again ? EAGAIN : hf__socket_connected(link->fd);
    if (result == EINPROGRESS)
        return late ? tell_timeout(link, " (no connection)") : WAITS;
    if (result != 0)
        return fail_sys(link, result, "cannot connect to");
    if (!hf__reader_init(&link->reader))
        return fail_sys(link, ENOMEM, "no connection to");
    link->stage = HF__STAGE_HELLO;
    link->hello.asked = 0;
    if (!link->config->tls)
        return ONWARD;
    link->stage = HF__STAGE_SHAKE;
    if (hf__tls_new(&link->tls, link->config, link->hosts->list[link->host - 1].name, &err) != HF_OK)
        return fail(link, &err);
    return ONWARD;
}

/* ---- TLS ---- */

/* What came goes to TLS; WAITS: nothing did. */
static enum outcome receive_for_tls(hf__link *link)
{
    int64_t got = hf__socket_receive(link->fd, link->in, sizeof link->in, 0);

    if (got == HF__SOCKET_NOTHING)
        return WAITS;
    if (got == HF__SOCKET_END)
        return fail_sys(link, ECONNRESET, "no TLS: the connection was closed by");
    if (got < 0)
        return fail_sys(link, (int)-got, "no TLS with");
    if (!hf__tls_feed(link->tls, link->in, (size_t)got))
        return fail_sys(link, ENOMEM, "no TLS with");
    return ONWARD;
}

static enum outcome shake(hf__link *link)
{
    hf_error     err;
    enum outcome outcome;
    int          done = hf__tls_shake(link->tls, link->where, &err);

    if (hf__link_flush(link, done < 0 ? NULL : &err) < 0 && done >= 0) /* a refusal wants to be sent, too */
        return fail(link, &err);
    if (done < 0)
        return fail(link, &err);
    if (done == 1) {
        link->stage = HF__STAGE_HELLO;
        return ONWARD;
    }
    outcome = receive_for_tls(link);
    if (outcome == WAITS && hf__now_us() >= link->until_us)
        return tell_timeout(link, " (no answer to TLS: is it a port without TLS?)");
    return outcome;
}

/* ---- hello ---- */

static enum outcome say_hello(hf__link *link)
{
    size_t len;
    char  *text = hf__hello_begin(&link->hello, link->config, &link->facts, &len);
    bool   queued = text != NULL && hf__link_queue(link, text, len);

    if (text != NULL)
        explicit_bzero(text, len);
    free(text);
    if (!queued)
        return fail_sys(link, ENOMEM, "no connection to");
    link->hello.sent_us = hf__now_us();
    return ONWARD;
}

static enum outcome hear_answers(hf__link *link)
{
    redisReply *reply;
    hf_error    err;
    int         status = HF_OK;

    while (!hf__hello_is_over(&link->hello)) {
        if (hf__link_next(link, &reply, &err) != HF_OK)
            return fail(link, &err);
        if (reply == NULL)
            return WAITS;
        status = hf__hello_answer(&link->hello, link->config, reply, link->where, &err);
        freeReplyObject(reply);
        if (status != HF_OK)
            return fail(link, &err);
    }
    hf__hello_finish(&link->hello);
    link->stage = HF__STAGE_OPEN;
    return ONWARD;
}

static enum outcome hello(hf__link *link)
{
    hf_error     err, unsent;
    enum outcome outcome;
    int          sent, filled;

    if (link->hello.asked == 0 && (outcome = say_hello(link)) != ONWARD)
        return outcome;
    sent = hf__link_flush(link, &unsent);
    filled = hf__link_fill(link, 0, &err);
    outcome = hear_answers(link); /* also what came before the end: it may say why */
    if (outcome != WAITS)
        return outcome;
    if (sent < 0 && (filled >= 0 || err.status == HF_EUNREACHABLE))
        return fail(link, &unsent);
    if (filled < 0 && link->hello.answered == 0 && !link->config->tls && link->config->path == NULL)
        hf__fail(&err, HF_EUNREACHABLE,
                 "the %s %s closed the connection unasked (a port with TLS? then write rediss%s://)", peer_kind(link),
                 link->where, link->config->is_sentinel ? "-sentinel" : "");
    if (filled < 0)
        return fail(link, &err);
    if (filled == 0 && hf__now_us() >= link->until_us)
        return tell_timeout(link, "");
    return filled > 0 ? ONWARD : WAITS;
}

/* ---- all of it ---- */

static enum outcome run_stage(hf__link *link)
{
    switch (link->stage) {
    case HF__STAGE_HOST:
        return try_host(link);
    case HF__STAGE_RESOLVE:
        return await_name(link);
    case HF__STAGE_ADDRESS:
        return try_address(link);
    case HF__STAGE_CONNECT:
        return await_connect(link);
    case HF__STAGE_SHAKE:
        return shake(link);
    default:
        return hello(link);
    }
}

int hf__link_advance(hf__link *link, hf_error *err)
{
    while (link->stage < HF__STAGE_OPEN) {
        switch (run_stage(link)) {
        case ONWARD:
            break;
        case WAITS:
            return HF__LINK_OPENING;
        case FAILS:
            disconnect(link);
            link->stage = hf__now_us() >= link->deadline_us ? HF__STAGE_FAILED : HF__STAGE_ADDRESS;
        }
    }
    if (link->stage == HF__STAGE_OPEN)
        return HF__LINK_OPEN;
    if (link->why.status == HF_OK)
        hf__fail(&link->why, HF_EUNREACHABLE, "the %s %s has no address", peer_kind(link), link->where);
    if (err != NULL)
        *err = link->why;
    return link->why.status;
}

int64_t hf__link_wants(const hf__link *link, struct pollfd *want)
{
    want->fd = link->stage == HF__STAGE_RESOLVE ? hf__resolve_fd(link->resolve) : link->fd;
    want->events = POLLIN;
    if (link->stage == HF__STAGE_CONNECT)
        want->events = POLLOUT;
    else if (link->stage > HF__STAGE_CONNECT && hf__link_unsent(link))
        want->events |= POLLOUT;
    if (link->stage >= HF__STAGE_OPEN)
        return HF_NEVER_US;
    if (link->again && link->stage == HF__STAGE_CONNECT)
        return hf__now_us() + AGAIN_MS * HF_US_PER_MS;
    return link->until_us;
}

int hf__link_open(hf__link **result, const hf__redis_config *config, hf__at *at, int64_t deadline_us, hf_error *err)
{
    hf__link     *link = hf__link_new(config, at, deadline_us);
    struct pollfd want;
    int64_t       until_us;
    int           state;

    *result = NULL;
    if (link == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection to Redis");
    while ((state = hf__link_advance(link, err)) == HF__LINK_OPENING) {
        until_us = hf__link_wants(link, &want);
        hf__socket_wait(want.fd, want.events, until_us);
    }
    if (state == HF__LINK_OPEN)
        *result = link;
    else
        hf__link_reset(link);
    return state == HF__LINK_OPEN ? HF_OK : state;
}
