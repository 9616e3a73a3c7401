/* SPDX-License-Identifier: MIT */
/*
 * Writing, reading, closing and opening a connection. To open, it starts a candidate for each address. A candidate is
 * a connection itself, and goes through stages: connect, TLS, handshake. The first to finish hands its socket over.
 * See connection.h.
 */
#include "stores/redis/net/connection.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <utlist.h>

#include "base/error.h"
#include "base/os/socket.h"
#include "base/os/socket_io.h"
#include "base/time/clock.h"
#include "stores/net/socket.h"
#include "stores/net/stream.h"
#include "stores/redis/net/addresses.h"
#include "stores/redis/protocol/reader.h"

#define STAGGER_US (250 * HF_US_PER_MS) /* the most time between two candidates, as in RFC 8305 */
#define STAGGERED_HOSTS 8               /* so many hosts have their turn within half the timeout */
#define RECHECK_MS 10                   /* for the candidates that are not polled, and for a full backlog */

/* TCP repeats a lost SYN after a second, which is longer than a short lease can wait at the end of an outage. A second
 * candidate for the address halves that. */
#define REDIAL_MS 500

enum hf__connection_stage {
    HF__STAGE_CANDIDATES = 0, /* waits for one of its candidates */
    HF__STAGE_DIAL,
    HF__STAGE_CONNECT,
    HF__STAGE_TLS,
    HF__STAGE_HANDSHAKE,
    HF__STAGE_OPEN,
    HF__STAGE_FAILED,
};

struct hf__connection {
    const hf__redis_config *config;
    hf__endpoint           *endpoint;
    hf__hosts              *hosts; /* the endpoint's hosts when opening began */
    hf__server_info         info;
    hf__address             address;

    /* Opening. */
    int      stage;
    int64_t  started_us;
    int64_t  answered_us; /* the time spent in steps that got an answer */
    hf_error cause;       /* the most informative error so far */

    /* Opening, with candidates. */
    int64_t         timeout_us;
    hf__addresses  *addresses;
    hf__connection *candidates;
    int64_t         next_us; /* when the next address has its turn */

    /* Opening, as a candidate. */
    hf__connection *next;
    int64_t         redial_us; /* HF_NEVER_US: no second candidate for this address */
    hf__handshake   handshake;

    hf__reader *reader; /* part of the read side */
    hf__stream  stream;
};

void hf__connection_set_stale(const hf__connection *conn)
{
    hf__endpoint_set_stale(conn->endpoint, conn->hosts);
}

static const char *peer_kind(const hf__connection *conn)
{
    return hf__redis_peer_kind(conn->config);
}

int hf__connection_fd(const hf__connection *conn)
{
    return conn->stream.fd;
}

const hf__server_info *hf__connection_server_info(const hf__connection *conn)
{
    return &conn->info;
}

const char *hf__connection_address(const hf__connection *conn)
{
    return conn->address.text;
}

void hf__connection_interrupt(hf__connection *conn)
{
    if (conn->stream.fd >= 0)
        shutdown(conn->stream.fd, SHUT_RDWR);
}

void hf__connection_set_ack_timeout(hf__connection *conn)
{
    hf__socket_set_ack_timeout(conn->stream.fd, conn->config->server_timeout_ms);
}

/* ---- writing and reading ---- */

/* Turns a failure of the stream into a status. */
static int explain(const hf__connection *conn, int failure, hf_error *err)
{
    const char *kind = peer_kind(conn), *address = conn->address.text;

    switch (failure) {
    case HF__STREAM_END:
        return hf__fail(err, HF_EUNREACHABLE, "the %s %s closed the connection", kind, address);
    case HF__STREAM_NO_MEMORY:
    case HF__STREAM_NOT_TAKEN:
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a reply from the %s %s", kind, address);
    case HF__STREAM_REFUSED:
        return HF_EREFUSED;
    default:
        return hf__fail_sys(err, HF_EUNREACHABLE, -failure, "lost the connection to the %s %s", kind, address);
    }
}

bool hf__connection_queue(hf__connection *conn, const void *text, size_t len)
{
    return hf__stream_queue(&conn->stream, text, len);
}

/* If memory runs out, the data remains unsent until the next flush. */
int hf__connection_flush(hf__connection *conn, hf_error *err)
{
    int result = hf__stream_flush(&conn->stream);

    return result == 0 || result == HF__STREAM_NO_MEMORY ? HF_OK : explain(conn, result, err);
}

bool hf__connection_has_unsent(const hf__connection *conn)
{
    return hf__stream_has_unsent(&conn->stream);
}

static bool feed_reader(void *reader, const char *bytes, size_t len)
{
    return hf__reader_feed(reader, bytes, len);
}

int hf__connection_fill(hf__connection *conn, int64_t until_us, hf_error *err)
{
    int got = hf__stream_receive(&conn->stream, until_us, feed_reader, conn->reader, conn->address.text, err);
    int status;

    if (got >= 0)
        return got > 0;
    status = explain(conn, got, err);
    if (conn->stage != HF__STAGE_OPEN)
        return status;
    if (err != NULL)
        err->status = HF_EUNREACHABLE;
    return HF_EUNREACHABLE; /* it worked before, so a new connection may work too */
}

int hf__connection_next(hf__connection *conn, redisReply **reply, hf_error *err)
{
    const char *cause = NULL;

    if (hf__reader_next(conn->reader, reply, &cause))
        return HF_OK;
    return hf__fail(err, HF_EUNREACHABLE, "%s does not answer like a %s: %s", conn->address.text, peer_kind(conn),
                    cause);
}

/* Tries the cheap test first. Unread data, such as a TLS alert, may precede the end of the stream. */
bool hf__connection_is_dead(const hf__connection *conn)
{
    return !hf__os_is_quiet(conn->stream.fd) && hf__os_peer_has_closed(conn->stream.fd);
}

/* ---- closing ---- */

static void end_opening(hf__connection *conn)
{
    hf__connection *candidate, *next;

    LL_FOREACH_SAFE (conn->candidates, candidate, next)
        hf__connection_close(candidate);
    conn->candidates = NULL;
    hf__addresses_free(conn->addresses);
    conn->addresses = NULL;
    hf__handshake_finish(&conn->handshake);
}

void hf__connection_close(hf__connection *conn)
{
    if (conn == NULL)
        return;
    end_opening(conn);
    hf__stream_close(&conn->stream);
    if (conn->reader != NULL)
        hf__reader_finish(conn->reader);
    free(conn->reader);
    hf__hosts_unref(conn->hosts);
    free(conn);
}

void hf__connection_reset(hf__connection *conn)
{
    if (conn != NULL && conn->stream.fd >= 0)
        hf__socket_reset_on_close(conn->stream.fd);
    hf__connection_close(conn);
}

/* ---- a candidate ---- */

/* The result of a stage. DONE: it has made progress. BLOCKED: it waits for an event. FAILED: conn->cause is set. */
enum outcome { STAGE_DONE, STAGE_BLOCKED, STAGE_FAILED };

static enum outcome fail(hf__connection *conn, const hf_error *err)
{
    conn->cause = *err;
    return STAGE_FAILED;
}

static enum outcome fail_sys(hf__connection *conn, int sys, const char *what)
{
    hf__fail_sys(&conn->cause, hf__socket_is_exhausted(sys) ? HF_EEXHAUSTED : HF_EUNREACHABLE, sys, "%s the %s %s",
                 what, peer_kind(conn), conn->address.text);
    return STAGE_FAILED;
}

/* The peer has answered, and the candidate goes on to this stage. */
static enum outcome enter_stage(hf__connection *conn, int stage)
{
    conn->stage = stage;
    conn->answered_us = conn->address.lookup_us + hf__now_us() - conn->started_us;
    return STAGE_DONE;
}

static enum outcome dial(hf__connection *conn)
{
    int fd = hf__socket_connect((const struct sockaddr *)&conn->address.socket, conn->address.len);

    if (fd == -EAGAIN && conn->config->path != NULL) /* the backlog is full */
        return STAGE_BLOCKED;
    if (fd < 0)
        return fail_sys(conn, -fd, "cannot connect to");
    conn->stream.fd = fd;
    conn->stage = HF__STAGE_CONNECT;
    return STAGE_DONE;
}

static enum outcome await_connect(hf__connection *conn)
{
    int result = hf__socket_connected(conn->stream.fd);

    if (result == EINPROGRESS)
        return STAGE_BLOCKED;
    if (result != 0)
        return fail_sys(conn, result, "cannot connect to");
    conn->redial_us = HF_NEVER_US;
    conn->reader = malloc(sizeof *conn->reader);
    if (conn->reader == NULL || !hf__reader_init(conn->reader))
        return fail_sys(conn, ENOMEM, "no connection to");
    if (!conn->config->tls.on)
        return enter_stage(conn, HF__STAGE_HANDSHAKE);
    if (hf__tls_new(&conn->stream.tls, &conn->config->tls, conn->address.host, &conn->cause) != HF_OK)
        return STAGE_FAILED;
    return enter_stage(conn, HF__STAGE_TLS);
}

/* ---- TLS ---- */

static enum outcome run_tls_handshake(hf__connection *conn)
{
    hf_error err;
    int      result = hf__stream_secure(&conn->stream, conn->address.text, &err);

    switch (result) {
    case 0:
        return STAGE_BLOCKED;
    case 1:
        return hf__connection_flush(conn, &err) == HF_OK ? enter_stage(conn, HF__STAGE_HANDSHAKE) : fail(conn, &err);
    case HF__STREAM_REFUSED:
        hf__connection_flush(conn, NULL); /* sends the alert */
        return fail(conn, &err);
    case HF__STREAM_END:
        return fail_sys(conn, ECONNRESET, "no TLS: the connection was closed by");
    default:
        return fail_sys(conn, result == HF__STREAM_NO_MEMORY ? ENOMEM : -result, "no TLS with");
    }
}

/* ---- handshake ---- */

static enum outcome send_handshake(hf__connection *conn)
{
    size_t len;
    char  *text = hf__handshake_begin(&conn->handshake, conn->config, &conn->info, &len);
    bool   queued = text != NULL && hf__connection_queue(conn, text, len);

    if (text != NULL)
        explicit_bzero(text, len);
    free(text);
    if (!queued)
        return fail_sys(conn, ENOMEM, "no connection to");
    conn->handshake.sent_us = hf__now_us();
    return STAGE_DONE;
}

static enum outcome read_handshake(hf__connection *conn)
{
    redisReply *reply;
    hf_error    err;
    int         status = HF_OK;

    while (!hf__handshake_is_done(&conn->handshake)) {
        if (hf__connection_next(conn, &reply, &err) != HF_OK)
            return fail(conn, &err);
        if (reply == NULL)
            return STAGE_BLOCKED;
        status = hf__handshake_on_reply(&conn->handshake, conn->config, reply, conn->address.text, &err);
        freeReplyObject(reply);
        if (status != HF_OK)
            return fail(conn, &err);
    }
    return enter_stage(conn, HF__STAGE_OPEN);
}

static enum outcome run_handshake(hf__connection *conn)
{
    hf_error     err, unsent;
    enum outcome outcome;
    int          sent, filled;

    if (conn->handshake.sent == 0 && (outcome = send_handshake(conn)) != STAGE_DONE)
        return outcome;
    sent = hf__connection_flush(conn, &unsent);
    filled = hf__connection_fill(conn, 0, &err);
    outcome = read_handshake(conn); /* a reply just before a close may explain it */
    if (outcome != STAGE_BLOCKED)
        return outcome;
    if (sent < 0 && (filled >= 0 || err.status == HF_EUNREACHABLE))
        return fail(conn, &unsent);
    if (filled < 0 && conn->handshake.received == 0 && !conn->config->tls.on && conn->config->path == NULL)
        hf__fail(&err, HF_EUNREACHABLE,
                 "the %s %s closed the connection during the handshake (if the port uses TLS, write rediss%s://)",
                 peer_kind(conn), conn->address.text, conn->config->is_sentinel ? "-sentinel" : "");
    if (filled < 0)
        return fail(conn, &err);
    return filled > 0 ? STAGE_DONE : STAGE_BLOCKED;
}

static enum outcome run_stage(hf__connection *conn)
{
    switch (conn->stage) {
    case HF__STAGE_DIAL:
        return dial(conn);
    case HF__STAGE_CONNECT:
        return await_connect(conn);
    case HF__STAGE_TLS:
        return run_tls_handshake(conn);
    default:
        return run_handshake(conn);
    }
}

/* Returns STAGE_DONE if the candidate is open. */
static enum outcome run_stages(hf__connection *conn)
{
    enum outcome outcome = STAGE_DONE;

    while (outcome == STAGE_DONE && conn->stage != HF__STAGE_OPEN)
        outcome = run_stage(conn);
    return outcome;
}

static void fail_timeout(hf__connection *conn)
{
    const char *hint = conn->stage == HF__STAGE_CONNECT ? " (no connection)"
                       : conn->stage == HF__STAGE_TLS   ? " (no answer to TLS: is it a port without TLS?)"
                                                        : "";

    if (conn->stage == HF__STAGE_DIAL)
        fail_sys(conn, EAGAIN, "cannot connect to");
    else
        hf__fail(&conn->cause, HF_EUNREACHABLE, "the %s %s did not answer in time%s", peer_kind(conn),
                 conn->address.text, hint);
}

/* ---- opening ---- */

static hf__connection *connection_new(const hf__redis_config *config)
{
    hf__connection *conn = calloc(1, sizeof *conn);

    if (conn == NULL)
        return NULL;
    conn->config = config;
    conn->stream.fd = -1;
    conn->started_us = hf__now_us();
    return conn;
}

hf__connection *hf__connection_new(const hf__redis_config *config, hf__endpoint *endpoint, int64_t deadline_us)
{
    hf__connection *conn = connection_new(config);

    if (conn == NULL)
        return NULL;
    conn->endpoint = endpoint;
    conn->hosts = hf__endpoint_hosts(endpoint);
    conn->timeout_us = deadline_us - conn->started_us;
    snprintf(conn->address.text, sizeof conn->address.text, "%s",
             config->path != NULL ? config->path : conn->hosts->list[0].name);
    conn->addresses = hf__addresses_new(config, conn->hosts);
    if (conn->addresses != NULL)
        return conn;
    hf__connection_close(conn);
    return NULL;
}

int64_t hf__connection_answered_us(const hf__connection *conn)
{
    return conn->answered_us;
}

static int64_t deadline_of(const hf__connection *conn)
{
    int64_t from_us = conn->started_us + conn->answered_us;

    return conn->timeout_us < HF_NEVER_US - from_us ? from_us + conn->timeout_us : HF_NEVER_US;
}

/* Keeps a refusal, which is more informative than a later address that is unreachable. The next address has its turn
 * at once. */
static void record_error(hf__connection *conn, const hf_error *err)
{
    if (conn->cause.status != HF_EREFUSED)
        conn->cause = *err;
    conn->next_us = 0;
}

static void add_candidate(hf__connection *conn, const hf__address *address, int64_t redial_us)
{
    hf__connection *candidate = connection_new(conn->config);

    if (candidate == NULL) {
        fail_sys(conn, ENOMEM, "no connection to");
        return;
    }
    candidate->address = *address;
    candidate->stage = HF__STAGE_DIAL;
    candidate->answered_us = address->lookup_us;
    candidate->redial_us = redial_us;
    LL_APPEND(conn->candidates, candidate);
}

static void add_due_candidates(hf__connection *conn)
{
    int64_t                 now_us = hf__now_us(), turns = (int64_t)MIN(conn->hosts->count + 1, STAGGERED_HOSTS);
    enum hf__address_result result;
    hf__address             address;
    hf_error                err;

    for (hf__connection *candidate = conn->candidates; candidate != NULL; candidate = candidate->next) {
        if (candidate->redial_us > now_us)
            continue;
        candidate->redial_us = HF_NEVER_US;
        if (candidate->stage == HF__STAGE_CONNECT && hf__socket_wait(candidate->stream.fd, POLLOUT, 0) == 0)
            add_candidate(conn, &candidate->address, HF_NEVER_US);
    }
    while ((result = hf__addresses_next(conn->addresses, now_us >= conn->next_us, &address, &err)) !=
           HF__ADDRESS_NONE) {
        conn->next_us = now_us + MIN(STAGGER_US, MAX(conn->timeout_us / 2 / turns, 1));
        if (result == HF__ADDRESS_FOUND)
            add_candidate(conn, &address, hf__after_ms(now_us, REDIAL_MS));
        else if (result == HF__ADDRESS_FAILED)
            record_error(conn, &err);
    }
}

/* Takes over the socket of the candidate that has won, and closes the others. Its output buffer, which held the
 * password, is wiped with it. */
static void adopt(hf__connection *conn, hf__connection *winner)
{
    conn->stage = HF__STAGE_OPEN;
    conn->address = winner->address;
    conn->stream.fd = winner->stream.fd;
    conn->stream.tls = winner->stream.tls;
    conn->reader = winner->reader;
    winner->stream.fd = -1;
    winner->stream.tls = NULL;
    winner->reader = NULL;
    end_opening(conn);
}

static void run_candidates(hf__connection *conn)
{
    hf__connection *candidate, *next;

    LL_FOREACH_SAFE (conn->candidates, candidate, next) {
        enum outcome outcome = run_stages(candidate);

        conn->answered_us = MAX(conn->answered_us, candidate->answered_us);
        if (outcome == STAGE_BLOCKED)
            continue;
        conn->info = candidate->info;
        if (outcome == STAGE_DONE) {
            adopt(conn, candidate);
            return;
        }
        record_error(conn, &candidate->cause);
        LL_DELETE(conn->candidates, candidate);
        hf__connection_close(candidate);
    }
}

static bool has_failed(const hf__connection *conn)
{
    int fd;

    return hf__now_us() >= deadline_of(conn) || (conn->candidates == NULL && !hf__addresses_remain(conn->addresses) &&
                                                 hf__addresses_lookups(conn->addresses, &fd) == 0);
}

static void give_up(hf__connection *conn)
{
    hf_error err;

    if (hf__addresses_time_out(conn->addresses, &err))
        record_error(conn, &err);
    for (hf__connection *candidate = conn->candidates; candidate != NULL; candidate = candidate->next) {
        fail_timeout(candidate);
        record_error(conn, &candidate->cause);
    }
    if (conn->cause.status == HF_OK)
        hf__fail(&conn->cause, HF_EUNREACHABLE, "the %s %s has no address", peer_kind(conn), conn->address.text);
    conn->stage = HF__STAGE_FAILED;
    end_opening(conn);
}

int hf__connection_advance(hf__connection *conn, hf_error *err)
{
    while (conn->stage == HF__STAGE_CANDIDATES) {
        add_due_candidates(conn);
        run_candidates(conn);
        if (conn->stage == HF__STAGE_OPEN)
            break;
        if (has_failed(conn))
            give_up(conn);
        else if (conn->next_us != 0 || !hf__addresses_remain(conn->addresses))
            return HF__CONNECTION_OPENING;
    }
    if (conn->stage == HF__STAGE_OPEN)
        return HF__CONNECTION_OPEN;
    if (err != NULL)
        *err = conn->cause;
    return conn->cause.status;
}

static void poll_socket(const hf__connection *conn, struct pollfd *want)
{
    want->fd = conn->stream.fd;
    want->events = conn->stage == HF__STAGE_CONNECT ? POLLOUT : POLLIN;
    if (hf__connection_has_unsent(conn))
        want->events |= POLLOUT;
}

/* The caller polls one descriptor: that of the oldest candidate. A timer covers the rest. */
int64_t hf__connection_poll_for(const hf__connection *conn, struct pollfd *want)
{
    const hf__connection *first = conn->candidates;
    int64_t               due_us = deadline_of(conn);
    size_t                lookups;

    poll_socket(conn, want);
    if (conn->stage != HF__STAGE_CANDIDATES)
        return HF_NEVER_US;
    lookups = hf__addresses_lookups(conn->addresses, &want->fd);
    if (first != NULL) {
        poll_socket(first, want);
        due_us = MIN(due_us, first->redial_us);
    }
    if (hf__addresses_remain(conn->addresses))
        due_us = MIN(due_us, conn->next_us);
    if (first != NULL ? lookups > 0 || first->next != NULL || first->stream.fd < 0 : lookups > 1)
        return MIN(due_us, hf__after_ms(hf__now_us(), RECHECK_MS));
    return due_us;
}

int hf__connection_open(hf__connection **result, const hf__redis_config *config, hf__endpoint *endpoint,
                        int64_t deadline_us, hf_error *err)
{
    hf__connection *conn = hf__connection_new(config, endpoint, deadline_us);
    struct pollfd   want;
    int64_t         until_us;
    int             state;

    *result = NULL;
    if (conn == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection to Redis");
    while ((state = hf__connection_advance(conn, err)) == HF__CONNECTION_OPENING) {
        until_us = hf__connection_poll_for(conn, &want);
        hf__socket_wait(want.fd, want.events, until_us);
    }
    if (state == HF__CONNECTION_OPEN)
        *result = conn;
    else
        hf__connection_reset(conn);
    return state == HF__CONNECTION_OPEN ? HF_OK : state;
}
