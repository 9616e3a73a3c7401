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
#include <unistd.h>
#include <utlist.h>

#include "base/error.h"
#include "base/os/socket.h"
#include "base/time/clock.h"
#include "stores/redis/net/addresses.h"
#include "stores/redis/net/handshake.h"
#include "stores/redis/protocol/reader.h"
#include "stores/shared/transport/socket.h"
#include "stores/shared/transport/tls.h"

#define READ_BUFFER_SIZE 16384

#define DRAIN_STEP 16384
#define OUT_KEEP (256u << 10) /* a larger output buffer is freed when it becomes empty */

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
    int                     fd;    /* -1: none */
    hf__tls                *tls;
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

    /* The write side. */
    char  *out;
    size_t out_from, out_len, out_capacity;

    /* The read side. */
    hf__reader *reader;
    char        in[READ_BUFFER_SIZE];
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
    return conn->fd;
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
    if (conn->fd >= 0)
        shutdown(conn->fd, SHUT_RDWR);
}

void hf__connection_set_ack_timeout(hf__connection *conn)
{
    hf__socket_set_ack_timeout(conn->fd, conn->config->server_timeout_ms);
}

/* ---- writing ---- */

static bool reserve_output(hf__connection *conn, size_t more)
{
    size_t capacity = conn->out_capacity > 0 ? conn->out_capacity : 4096;
    char  *longer;

    if (conn->out_from > 0 && conn->out_from + conn->out_len + more > conn->out_capacity) {
        memmove(conn->out, conn->out + conn->out_from, conn->out_len);
        conn->out_from = 0;
    }
    if (conn->out_len + more <= conn->out_capacity)
        return true;
    while (capacity < conn->out_len + more)
        capacity *= 2;
    longer = realloc(conn->out, capacity);
    if (longer == NULL)
        return false;
    conn->out = longer;
    conn->out_capacity = capacity;
    return true;
}

bool hf__connection_queue(hf__connection *conn, const void *text, size_t len)
{
    if (conn->tls != NULL)
        return hf__tls_write(conn->tls, text, len);
    if (!reserve_output(conn, len))
        return false;
    memcpy(conn->out + conn->out_from + conn->out_len, text, len);
    conn->out_len += len;
    return true;
}

/* Moves encrypted bytes into the output buffer. If memory runs out, they stay in the TLS layer. */
static void drain_tls(hf__connection *conn)
{
    size_t got;

    while (conn->tls != NULL && reserve_output(conn, DRAIN_STEP)) {
        got = hf__tls_drain(conn->tls, conn->out + conn->out_from + conn->out_len, DRAIN_STEP);
        conn->out_len += got;
        if (got == 0)
            return;
    }
}

int hf__connection_flush(hf__connection *conn, hf_error *err)
{
    drain_tls(conn);
    while (conn->out_len > 0) {
        int64_t sent = hf__socket_send(conn->fd, conn->out + conn->out_from, conn->out_len);

        if (sent < 0)
            return hf__fail_sys(err, HF_EUNREACHABLE, (int)-sent, "lost the connection to the %s %s", peer_kind(conn),
                                conn->address.text);
        if (sent == 0)
            return HF_OK;
        conn->out_from += (size_t)sent;
        conn->out_len -= (size_t)sent;
    }
    conn->out_from = 0;
    if (conn->out_capacity > OUT_KEEP) {
        free(conn->out);
        conn->out = NULL;
        conn->out_capacity = 0;
    }
    return HF_OK;
}

bool hf__connection_has_unsent(const hf__connection *conn)
{
    return conn->out_len > 0 || (conn->tls != NULL && hf__tls_to_drain(conn->tls) > 0);
}

/* ---- reading ---- */

static int fail_closed(const hf__connection *conn, hf_error *err)
{
    return hf__fail(err, HF_EUNREACHABLE, "the %s %s closed the connection", peer_kind(conn), conn->address.text);
}

static int feed(hf__connection *conn, const void *bytes, size_t len, hf_error *err)
{
    if (hf__reader_feed(conn->reader, bytes, len))
        return HF_OK;
    return hf__fail(err, HF_EEXHAUSTED, "out of memory for a reply from the %s %s", peer_kind(conn),
                    conn->address.text);
}

static int decrypt_and_feed(hf__connection *conn, const void *bytes, size_t len, hf_error *err)
{
    char    plain[READ_BUFFER_SIZE];
    int64_t got;

    if (!hf__tls_feed(conn->tls, bytes, len))
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a reply from the %s %s", peer_kind(conn),
                        conn->address.text);
    while ((got = hf__tls_read(conn->tls, plain, sizeof plain, conn->address.text, err)) > 0)
        if (feed(conn, plain, (size_t)got, err) != HF_OK)
            return HF_EEXHAUSTED;
    if (got == HF__TLS_END)
        return fail_closed(conn, err);
    return (int)got;
}

int hf__connection_fill(hf__connection *conn, int64_t until_us, hf_error *err)
{
    int64_t got = hf__socket_receive(conn->fd, conn->in, sizeof conn->in, until_us);
    int     status;

    if (got == HF__SOCKET_NOTHING)
        return 0;
    if (got == HF__SOCKET_END)
        return fail_closed(conn, err);
    if (got < 0)
        return hf__fail_sys(err, HF_EUNREACHABLE, (int)-got, "lost the connection to the %s %s", peer_kind(conn),
                            conn->address.text);
    status =
        conn->tls != NULL ? decrypt_and_feed(conn, conn->in, (size_t)got, err) : feed(conn, conn->in, (size_t)got, err);
    if (status < 0 && conn->stage == HF__STAGE_OPEN) {
        status = HF_EUNREACHABLE; /* it worked before, so a new connection may work too */
        if (err != NULL)
            err->status = status;
    }
    return status < 0 ? status : 1;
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
    char byte;

    if (recv(conn->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && (errno == EAGAIN || errno == EWOULDBLOCK))
        return false;
    return hf__os_peer_has_closed(conn->fd);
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
    if (conn->fd >= 0)
        close(conn->fd);
    hf__tls_free(conn->tls);
    if (conn->reader != NULL)
        hf__reader_finish(conn->reader);
    free(conn->reader);
    if (conn->out != NULL)
        explicit_bzero(conn->out, conn->out_capacity);
    free(conn->out);
    hf__hosts_unref(conn->hosts);
    free(conn);
}

void hf__connection_reset(hf__connection *conn)
{
    if (conn != NULL && conn->fd >= 0)
        hf__socket_reset_on_close(conn->fd);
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
    conn->fd = fd;
    conn->stage = HF__STAGE_CONNECT;
    return STAGE_DONE;
}

static enum outcome await_connect(hf__connection *conn)
{
    int result = hf__socket_connected(conn->fd);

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
    if (hf__tls_new(&conn->tls, &conn->config->tls, conn->address.host, &conn->cause) != HF_OK)
        return STAGE_FAILED;
    return enter_stage(conn, HF__STAGE_TLS);
}

/* ---- TLS ---- */

/* Passes received bytes to TLS. Returns STAGE_BLOCKED if there are none. */
static enum outcome receive_for_tls(hf__connection *conn)
{
    int64_t got = hf__socket_receive(conn->fd, conn->in, sizeof conn->in, 0);

    if (got == HF__SOCKET_NOTHING)
        return STAGE_BLOCKED;
    if (got == HF__SOCKET_END)
        return fail_sys(conn, ECONNRESET, "no TLS: the connection was closed by");
    if (got < 0)
        return fail_sys(conn, (int)-got, "no TLS with");
    if (!hf__tls_feed(conn->tls, conn->in, (size_t)got))
        return fail_sys(conn, ENOMEM, "no TLS with");
    return STAGE_DONE;
}

static enum outcome run_tls_handshake(hf__connection *conn)
{
    hf_error err;
    int      done = hf__tls_handshake(conn->tls, conn->address.text, &err);

    if (hf__connection_flush(conn, done < 0 ? NULL : &err) < 0 && done >= 0) /* also sends the alert after a failure */
        return fail(conn, &err);
    if (done < 0)
        return fail(conn, &err);
    return done == 1 ? enter_stage(conn, HF__STAGE_HANDSHAKE) : receive_for_tls(conn);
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
    conn->fd = -1;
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
        if (candidate->stage == HF__STAGE_CONNECT && hf__socket_wait(candidate->fd, POLLOUT, 0) == 0)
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

/* Takes over the socket of the candidate that has won, and closes the others. */
static void adopt(hf__connection *conn, hf__connection *winner)
{
    conn->stage = HF__STAGE_OPEN;
    conn->address = winner->address;
    conn->fd = winner->fd;
    conn->tls = winner->tls;
    conn->reader = winner->reader;
    winner->fd = -1;
    winner->tls = NULL;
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
    want->fd = conn->fd;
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
    if (first != NULL ? lookups > 0 || first->next != NULL || first->fd < 0 : lookups > 1)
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
