/* SPDX-License-Identifier: MIT */
/* See connection.h. */
#include "stores/redis/net/connection.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/error.h"
#include "base/os/socket.h"
#include "base/os/socket_io.h"
#include "base/time/clock.h"
#include "stores/net/dialer.h"
#include "stores/redis/protocol/reader.h"

struct hf__connection {
    const hf__redis_config *config;
    hf__endpoint           *endpoint;
    hf__hosts              *hosts;  /* the endpoint's hosts when opening began */
    hf__dialer              dialer; /* finished once the connection is open */
    hf__server_info         info;   /* of the last handshake that has ended */
    hf__reader             *reader; /* part of the read side; nullptr until the connection is open */
    hf__stream              stream; /* has no socket until then */
};

/* The connection of a dial. The one that wins hands its socket and its reader over. */
typedef struct candidate {
    hf__stream      stream;
    hf__reader     *reader;
    hf__handshake   handshake;
    hf__server_info info;
} candidate;

void hf__connection_set_stale(const hf__connection *conn)
{
    hf__endpoint_set_stale(conn->endpoint, conn->hosts);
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
    return conn->stream.address;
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

bool hf__connection_queue(hf__connection *conn, const void *text, size_t len)
{
    return hf__stream_queue(&conn->stream, text, len);
}

/* If memory runs out, the data remains unsent until the next flush. */
static int flush(hf__stream *stream, hf_error *err)
{
    int result = hf__stream_flush(stream);

    return result == 0 || result == HF__STREAM_NO_MEMORY ? HF_OK : hf__stream_fail(stream, result, err);
}

int hf__connection_flush(hf__connection *conn, hf_error *err)
{
    return flush(&conn->stream, err);
}

bool hf__connection_has_unsent(const hf__connection *conn)
{
    return hf__stream_has_unsent(&conn->stream);
}

static bool feed_reader(void *reader, const char *bytes, size_t len)
{
    return hf__reader_feed(reader, bytes, len);
}

static int fill(hf__stream *stream, hf__reader *reader, int64_t until_us, hf_error *err)
{
    int got = hf__stream_receive(stream, until_us, feed_reader, reader, err);

    return got >= 0 ? got > 0 : hf__stream_fail(stream, got, err);
}

int hf__connection_fill(hf__connection *conn, int64_t until_us, hf_error *err)
{
    int result = fill(&conn->stream, conn->reader, until_us, err);

    if (result >= 0)
        return result;
    if (err != NULL)
        err->status = HF_EUNREACHABLE;
    return HF_EUNREACHABLE; /* it worked before, so a new connection may work too */
}

static int next_reply(const hf__redis_config *config, const char *address, hf__reader *reader, redisReply **reply,
                      hf_error *err)
{
    const char *cause = NULL;

    if (hf__reader_next(reader, reply, &cause))
        return HF_OK;
    return hf__fail(err, HF_EUNREACHABLE, "%s does not answer like a %s: %s", address, hf__redis_peer_kind(config),
                    cause);
}

int hf__connection_next(hf__connection *conn, redisReply **reply, hf_error *err)
{
    return next_reply(conn->config, conn->stream.address, conn->reader, reply, err);
}

/* Tries the cheap test first. Unread data, such as a TLS alert, may precede the end of the stream. */
bool hf__connection_is_dead(const hf__connection *conn)
{
    return !hf__os_is_quiet(conn->stream.fd) && hf__os_peer_has_closed(conn->stream.fd);
}

/* ---- closing ---- */

static void free_reader(hf__reader *reader)
{
    if (reader != nullptr)
        hf__reader_finish(reader);
    free(reader);
}

void hf__connection_close(hf__connection *conn)
{
    if (conn == NULL)
        return;
    hf__dialer_finish(&conn->dialer);
    hf__stream_close(&conn->stream);
    free_reader(conn->reader);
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

static void destroy_candidate(hf__stream *stream)
{
    candidate *self = (candidate *)stream;

    hf__handshake_finish(&self->handshake);
    hf__stream_close(stream);
    free_reader(self->reader);
    free(self);
}

/* Returns false if out of memory. */
static bool queue_handshake(candidate *self, const hf__redis_config *config)
{
    size_t len;
    char  *text;
    bool   queued;

    self->reader = malloc(sizeof *self->reader);
    if (self->reader == nullptr || !hf__reader_init(self->reader))
        return false;
    text = hf__handshake_begin(&self->handshake, config, &self->info, &len);
    if (text == nullptr)
        return false;
    queued = hf__stream_queue(&self->stream, text, len);
    explicit_bzero(text, len);
    free(text);
    self->handshake.sent_us = hf__now_us();
    return queued;
}

/* Returns 1 if the handshake is done, 0 if replies are missing, or a negative status. */
static int read_handshake(candidate *self, const hf__redis_config *config, hf_error *err)
{
    while (!hf__handshake_is_done(&self->handshake)) {
        redisReply *reply;
        int         status = next_reply(config, self->stream.address, self->reader, &reply, err);
        if (status != HF_OK || reply == nullptr)
            return status;
        status = hf__handshake_on_reply(&self->handshake, config, reply, self->stream.address, err);
        freeReplyObject(reply);
        if (status != HF_OK)
            return status;
    }
    return 1;
}

/* A port for TLS closes the connection without a word, and so does a proxy that does not know one of the commands. */
static int closed_unanswered(const hf__stream *stream, const hf__redis_config *config, hf_error *err)
{
    const char *tls_hint = config->path != nullptr ? ""
                           : config->is_sentinel   ? "; if the port uses TLS, write rediss-sentinel://"
                                                   : "; if the port uses TLS, write rediss://";

    return hf__fail(err, HF_EUNREACHABLE,
                    "%s %s closed the connection during the handshake; if it is a proxy such as Twemproxy, connect to "
                    "the server itself%s",
                    stream->kind, stream->address, tls_hint);
}

static int exchange_handshake(candidate *self, const hf__redis_config *config, hf_error *err)
{
    hf_error unsent;
    int      sent = flush(&self->stream, &unsent);
    int      filled = fill(&self->stream, self->reader, 0, err);
    int      result = read_handshake(self, config, err); /* a reply just before a close may explain it */

    if (result != 0)
        return result;
    if (sent < 0 && (filled >= 0 || filled == HF_EUNREACHABLE)) {
        *err = unsent;
        return sent;
    }
    if (filled < 0 && self->handshake.received == 0 && !config->tls.on)
        return closed_unanswered(&self->stream, config, err);
    return filled < 0 ? filled : 0;
}

static int shake_hands(hf__stream *stream, void *arg, hf_error *err)
{
    hf__connection *conn = arg;
    candidate      *self = (candidate *)stream;
    int             result;

    if (self->reader == nullptr && !queue_handshake(self, conn->config))
        return hf__stream_fail(stream, HF__STREAM_NO_MEMORY, err);
    result = exchange_handshake(self, conn->config, err);
    if (result != 0)
        conn->info = self->info;
    return result;
}

/* ---- opening ---- */

hf__connection *hf__connection_new(const hf__redis_config *config, hf__endpoint *endpoint, int64_t deadline_us)
{
    static const hf__dial_protocol protocol = {
        .size = sizeof(candidate), .destroy = destroy_candidate, .shake_hands = shake_hands};
    hf__connection *conn = calloc(1, sizeof *conn);

    if (conn == NULL)
        return NULL;
    conn->config = config;
    conn->endpoint = endpoint;
    conn->hosts = hf__endpoint_hosts(endpoint);
    conn->stream.fd = -1;
    conn->stream.kind = config->is_sentinel ? "the Sentinel" : "the Redis server";
    snprintf(conn->stream.address, sizeof conn->stream.address, "%s",
             config->path != NULL ? config->path : conn->hosts->list[0].name);
    hf__dialer_start(&conn->dialer, &(hf__dial_plan){.protocol = &protocol,
                                                     .arg = conn,
                                                     .kind = conn->stream.kind,
                                                     .tls = &config->tls,
                                                     .path = config->path,
                                                     .hosts = config->path == nullptr ? conn->hosts->list : nullptr,
                                                     .count = conn->hosts->count,
                                                     .timeout_us = deadline_us - hf__now_us(),
                                                     .deadline_us = deadline_us});
    return conn;
}

int64_t hf__connection_answered_us(const hf__connection *conn)
{
    return conn->dialer.answered_us;
}

/* The winner's output buffer, which held the password, is wiped with the dialer. */
static void adopt_winner(hf__connection *conn)
{
    candidate *winner = (candidate *)conn->dialer.winner->stream;

    memcpy(conn->stream.address, winner->stream.address, sizeof conn->stream.address);
    conn->stream.fd = winner->stream.fd;
    conn->stream.tls = winner->stream.tls;
    conn->reader = winner->reader;
    winner->stream.fd = -1;
    winner->stream.tls = nullptr;
    winner->reader = nullptr;
    hf__dialer_finish(&conn->dialer);
}

int hf__connection_advance(hf__connection *conn, hf_error *err)
{
    int result;

    if (conn->reader != nullptr)
        return HF__CONNECTION_OPEN;
    result = hf__dialer_advance(&conn->dialer, err);
    if (result <= 0)
        return result < 0 ? result : HF__CONNECTION_OPENING;
    adopt_winner(conn);
    return HF__CONNECTION_OPEN;
}

int64_t hf__connection_poll_for(const hf__connection *conn, struct pollfd *want)
{
    if (conn->reader == nullptr)
        return hf__dialer_poll_for(&conn->dialer, want, 1);
    want->fd = conn->stream.fd;
    want->events = hf__stream_events(&conn->stream);
    return HF_NEVER_US;
}

int hf__connection_open(hf__connection **result, const hf__redis_config *config, hf__endpoint *endpoint,
                        int64_t deadline_us, hf_error *err)
{
    hf__connection *conn = hf__connection_new(config, endpoint, deadline_us);
    int             status;

    *result = NULL;
    if (conn == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection to Redis");
    status = hf__dialer_run(&conn->dialer, -1, err);
    if (status != HF_OK) {
        hf__connection_close(conn);
        return status;
    }
    adopt_winner(conn);
    *result = conn;
    return HF_OK;
}
