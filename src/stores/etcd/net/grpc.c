/* SPDX-License-Identifier: MIT */
/* See grpc.h. The mutex guards the connection, the nghttp2 session and all streams. It is not held during a wait. */
#include "stores/etcd/net/grpc.h"

#include <arpa/inet.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>

#include <nghttp2/nghttp2.h>

#include "base/error.h"
#include "base/name.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/etcd/protocol/protobuf.h"
#include "stores/net/dialer.h"

#define PREFIX_SIZE 5 /* of a message: a compression flag, and the length in network order */
#define INPUT_MAX (256 << 20)
#define WINDOW_SIZE (16 << 20)

struct hf__grpc {
    hf__stream       connection;
    hf__buffer       plaintext; /* collects the output, so that one TLS record takes all of it */
    char             authority[HF__HOST_TEXT_SIZE];
    int              stop_fd;
    atomic_int       refs;
    pthread_mutex_t  mutex;
    nghttp2_session *session;
    hf__grpc_stream *streams; /* by id, oldest first */
    int64_t          greeting_us;
    bool             has_settings, has_reader;
    hf_error         failure; /* its status is HF_OK while the connection works */
};

static void consume(hf__buffer *buffer, size_t len)
{
    buffer->len -= len;
    memmove(buffer->bytes, buffer->bytes + len, buffer->len);
}

static size_t message_size(const hf__grpc_stream *stream)
{
    uint32_t size;

    memcpy(&size, stream->in.bytes + 1, sizeof size);
    return ntohl(size);
}

static bool has_message(const hf__grpc_stream *stream)
{
    return stream->in.len >= PREFIX_SIZE && stream->in.len - PREFIX_SIZE >= message_size(stream);
}

static bool has_failed(const hf__grpc *grpc)
{
    return grpc->failure.status != HF_OK;
}

static bool is_ready(const hf__grpc_stream *stream)
{
    return stream->closed || has_failed(stream->grpc) || (!stream->unary && has_message(stream));
}

/* ---- callbacks of nghttp2 ---- */

/* Returns NULL for a stream that its caller has ended. */
static hf__grpc_stream *find_stream(hf__grpc *grpc, int32_t id)
{
    hf__grpc_stream *stream;

    HASH_FIND(hh, grpc->streams, &id, sizeof id, stream);
    return stream;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    hf__grpc *grpc = arg;

    grpc->has_settings |= frame->hd.type == NGHTTP2_SETTINGS;
    /* The server's trailers end a call, even if the client could still send. */
    if (frame->hd.type == NGHTTP2_HEADERS && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
        nghttp2_session_get_stream_local_close(session, frame->hd.stream_id) == 0)
        return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_len,
                     const uint8_t *value, size_t value_len, uint8_t flags, void *grpc)
{
    hf__grpc_stream *stream = find_stream(grpc, frame->hd.stream_id);

    (void)session, (void)name_len, (void)flags;
    if (stream == NULL || value_len == 0)
        return 0;
    if (strcmp((const char *)name, "grpc-status") == 0 && value_len <= 2 &&
        strspn((const char *)value, "0123456789") == value_len)
        stream->code = atoi((const char *)value);
    else if (strcmp((const char *)name, "grpc-message") == 0)
        hf__name_show((const char *)value, value_len, stream->reason, sizeof stream->reason);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t len, void *grpc)
{
    hf__grpc_stream *stream = find_stream(grpc, id);

    (void)session, (void)flags;
    if (stream == NULL)
        return 0;
    if (stream->in.len > INPUT_MAX || !hf__buffer_add(&stream->in, data, len))
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    if (is_ready(stream))
        pthread_cond_signal(&stream->changed);
    return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t error, void *grpc)
{
    hf__grpc_stream *stream = find_stream(grpc, id);

    (void)session, (void)error;
    if (stream != NULL) {
        stream->closed = true;
        pthread_cond_signal(&stream->changed);
    }
    return 0;
}

static ssize_t provide_data(nghttp2_session *session, int32_t id, uint8_t *to, size_t size, uint32_t *flags,
                            nghttp2_data_source *source, void *grpc)
{
    hf__grpc_stream *stream = find_stream(grpc, id);
    size_t           len = stream != NULL ? MIN(size, stream->out.len) : 0;

    (void)session, (void)source;
    if (len == 0)
        return NGHTTP2_ERR_DEFERRED;
    memcpy(to, stream->out.bytes, len);
    consume(&stream->out, len);
    if (stream->unary && stream->out.len == 0)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)len;
}

/* ---- I/O, under the mutex ---- */

/* The shutdown wakes the reader. Each thread that leaves then wakes the next. */
static void fail(hf__grpc *grpc, const char *reason)
{
    if (!has_failed(grpc))
        hf__fail(&grpc->failure, HF_EUNREACHABLE, "the connection to etcd at %s ended: %s", grpc->connection.address,
                 reason);
    shutdown(grpc->connection.fd, SHUT_RDWR);
}

static void flush(hf__grpc *grpc)
{
    hf__buffer    *out = &grpc->plaintext;
    const uint8_t *bytes;
    ssize_t        len;
    int            result = HF__STREAM_NO_MEMORY;

    if (has_failed(grpc))
        return;
    out->len = 0;
    while ((len = nghttp2_session_mem_send(grpc->session, &bytes)) > 0)
        hf__buffer_add(out, bytes, (size_t)len);
    if (!out->failed && hf__stream_queue(&grpc->connection, out->bytes, out->len))
        result = hf__stream_flush(&grpc->connection);
    if (result < 0)
        hf__stream_fail(&grpc->connection, result, &grpc->failure);
    if (result < 0 || len < 0 || !nghttp2_session_want_read(grpc->session))
        fail(grpc, "HTTP/2 cannot continue");
}

static bool feed_session(void *session, const char *bytes, size_t len)
{
    return nghttp2_session_mem_recv(session, (const uint8_t *)bytes, len) >= 0;
}

/* At its deadline, the reader leaves the rest in the socket for its successor. */
static void read_input(hf__grpc *grpc, int64_t until_us)
{
    while (!has_failed(grpc)) {
        int got = hf__stream_receive(&grpc->connection, 0, feed_session, grpc->session, &grpc->failure);
        if (got < 0 && got != HF__STREAM_NOT_TAKEN)
            hf__stream_fail(&grpc->connection, got, &grpc->failure);
        if (got < 0)
            fail(grpc, "a reply is malformed or does not fit in memory");
        if (got < HF__STREAM_CHUNK || hf__now_us() >= until_us)
            return;
    }
}

/* Waits for the socket once. If another thread is the reader, this one only sends. */
static void exchange(hf__grpc *grpc, int64_t until_us)
{
    bool          reads = !grpc->has_reader;
    short         events = (short)((reads ? POLLIN : 0) | (hf__stream_has_unsent(&grpc->connection) ? POLLOUT : 0));
    struct pollfd fds[] = {{.fd = grpc->connection.fd, .events = events}, {.fd = grpc->stop_fd, .events = POLLIN}};

    grpc->has_reader = true;
    pthread_mutex_unlock(&grpc->mutex);
    poll(fds, 2, (int)MIN(hf__ms_until(until_us, hf__now_us()), HF_WAIT_SLICE_MS) + 1);
    pthread_mutex_lock(&grpc->mutex);
    if (fds[1].revents != 0)
        fail(grpc, "the client was closed");
    if (reads) {
        grpc->has_reader = false;
        read_input(grpc, until_us);
    }
    flush(grpc);
}

static void await_stream(hf__grpc *grpc, hf__grpc_stream *stream, int64_t until_us)
{
    hf__grpc_stream *successor;

    stream->waiting = true;
    while (!is_ready(stream) && hf__now_us() < until_us) {
        if (grpc->has_reader && !hf__stream_has_unsent(&grpc->connection))
            hf__cond_wait_until(&stream->changed, &grpc->mutex, until_us);
        else
            exchange(grpc, until_us);
    }
    stream->waiting = false;
    for (successor = grpc->has_reader ? NULL : grpc->streams; successor != NULL && !successor->waiting;)
        successor = successor->hh.next;
    if (successor != NULL)
        pthread_cond_signal(&successor->changed);
}

/* ---- connections ---- */

static bool create_session(hf__grpc *grpc)
{
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
                                               {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_SIZE}};
    nghttp2_session_callbacks   *callbacks;
    nghttp2_session             *session;

    if (nghttp2_session_callbacks_new(&callbacks) != 0)
        return false;
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    if (nghttp2_session_client_new(&session, callbacks, grpc) == 0)
        grpc->session = session;
    nghttp2_session_callbacks_del(callbacks);
    return grpc->session != NULL && nghttp2_submit_settings(grpc->session, NGHTTP2_FLAG_NONE, settings, 2) == 0 &&
           nghttp2_session_set_local_window_size(grpc->session, NGHTTP2_FLAG_NONE, 0, WINDOW_SIZE) == 0;
}

static void destroy(hf__stream *connection)
{
    hf__grpc *grpc = (hf__grpc *)connection;

    nghttp2_session_del(grpc->session);
    hf__stream_close(connection);
    hf__buffer_finish(&grpc->plaintext);
    free(grpc);
}

/* The connection gets its mutex when it has won, because no other thread knows it before. */
static int exchange_settings(hf__stream *connection, void *, hf_error *err)
{
    hf__grpc *grpc = (hf__grpc *)connection;

    if (grpc->session == nullptr && !create_session(grpc))
        return hf__stream_fail(connection, HF__STREAM_NO_MEMORY, err);
    flush(grpc);
    read_input(grpc, 0);
    flush(grpc); /* acknowledges the settings */
    if (grpc->has_settings || !has_failed(grpc))
        return grpc->has_settings;
    return hf__fail(err, grpc->failure.status, "%s; check that this is a client port, and %s", grpc->failure.text,
                    connection->tls != NULL ? "the client certificate (cert=, key=)" : "use etcds:// if it has TLS");
}

static hf__grpc *take_winner(hf__dialer *dialer, int stop_fd)
{
    hf__grpc *grpc = (hf__grpc *)hf__dialer_take(dialer);

    atomic_init(&grpc->refs, 1);
    pthread_mutex_init(&grpc->mutex, nullptr);
    grpc->stop_fd = stop_fd;
    grpc->greeting_us = hf__now_us() - dialer->winner->handshake_us;
    hf__host_text(dialer->winner->address.host, grpc->authority);
    return grpc;
}

/* A refusal is final only if each host has refused, because one that is down may accept the client later. Descriptors
 * may come free too. */
static bool may_pass(const hf__dialer *dialer)
{
    if (dialer->cause.status != HF_EREFUSED)
        return dialer->cause.sys != 0 && dialer->cause.status == HF_EEXHAUSTED;
    for (size_t i = 0; i < dialer->plan.count; i++) {
        const hf__dial *dial = dialer->dials;
        while (dial != nullptr && (dial->address.host != &dialer->plan.hosts[i] || dial->err.status != HF_EREFUSED))
            dial = dial->next;
        if (dial == nullptr)
            return true;
    }
    return false;
}

int hf__grpc_open(hf__grpc **result, hf__dial_plan *plan, int stop_fd, hf_error *err)
{
    static const hf__dial_protocol protocol = {.size = sizeof(hf__grpc),
                                               .destroy = destroy,
                                               .shake_hands = exchange_settings,
                                               .tls_advice = "if it has no TLS, use etcd://"};
    hf__dialer                     dialer;
    int                            status;

    plan->protocol = &protocol;
    plan->kind = "etcd at";
    hf__dialer_start(&dialer, plan);
    status = hf__dialer_run(&dialer, stop_fd, err);
    if (status == HF_OK) {
        *result = take_winner(&dialer, stop_fd);
        plan->turn = dialer.winner->turn;
    } else {
        for (const hf__dial *dial = dialer.dials; dial != nullptr && dial->state != HF__DIAL_QUEUED; dial = dial->next)
            plan->turn = dial->turn;
        if (may_pass(&dialer))
            status = err->status = HF_EUNREACHABLE;
    }
    hf__dialer_finish(&dialer);
    return status;
}

hf__grpc *hf__grpc_ref(hf__grpc *grpc)
{
    atomic_fetch_add(&grpc->refs, 1);
    return grpc;
}

void hf__grpc_unref(hf__grpc *grpc)
{
    if (grpc == NULL || atomic_fetch_sub(&grpc->refs, 1) > 1)
        return;
    pthread_mutex_destroy(&grpc->mutex);
    destroy(&grpc->connection);
}

const char *hf__grpc_address(const hf__grpc *grpc)
{
    return grpc->connection.address;
}

int64_t hf__grpc_greeting_us(const hf__grpc *grpc)
{
    return grpc->greeting_us;
}

void hf__grpc_abort(hf__grpc *grpc)
{
    pthread_mutex_lock(&grpc->mutex);
    fail(grpc, "another request failed on it");
    pthread_mutex_unlock(&grpc->mutex);
}

/* ---- streams ---- */

static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), NGHTTP2_NV_FLAG_NONE};
}

void hf__grpc_start(hf__grpc_stream *stream, hf__grpc *grpc, const char *method, const char *token, bool unary)
{
    const nghttp2_data_provider body = {.read_callback = provide_data};
    const nghttp2_nv            headers[] = {
        header(":method", "POST"),
        header(":scheme", grpc->connection.tls != NULL ? "https" : "http"),
        header(":authority", grpc->authority),
        header(":path", method),
        header("content-type", "application/grpc"),
        header("te", "trailers"),
        header("hasleader", "true"), /* a member without a leader fails the call instead of waiting */
        header("token", token != NULL ? token : ""),
    };
    size_t count = sizeof headers / sizeof headers[0] - (token == NULL);

    *stream = (hf__grpc_stream){.grpc = hf__grpc_ref(grpc),
                                .unary = unary,
                                .code = HF__GRPC_BROKEN,
                                .reason = "the call ended without a reply"};
    hf__cond_init(&stream->changed);
    pthread_mutex_lock(&grpc->mutex);
    if (!has_failed(grpc) &&
        (stream->id = nghttp2_submit_request(grpc->session, NULL, headers, count, &body, NULL)) < 0)
        fail(grpc, nghttp2_strerror(stream->id));
    HASH_ADD(hh, grpc->streams, id, sizeof stream->id, stream);
    if (stream->hh.tbl == NULL)
        fail(grpc, "out of memory");
    pthread_mutex_unlock(&grpc->mutex);
}

void hf__grpc_send(hf__grpc_stream *stream, const hf__buffer *message)
{
    hf__grpc *grpc = stream->grpc;
    uint32_t  size = htonl((uint32_t)message->len);

    pthread_mutex_lock(&grpc->mutex);
    hf__buffer_add(&stream->out, "", 1);
    hf__buffer_add(&stream->out, &size, sizeof size);
    if (message->len > 0)
        hf__buffer_add(&stream->out, message->bytes, message->len);
    if (message->failed || stream->out.failed)
        fail(grpc, "out of memory");
    if (!has_failed(grpc))
        nghttp2_session_resume_data(grpc->session, stream->id);
    flush(grpc);
    pthread_mutex_unlock(&grpc->mutex);
}

static int take_message(hf__grpc_stream *stream, hf__buffer *message)
{
    size_t size = message_size(stream);

    message->len = 0;
    message->failed = false;
    hf__buffer_add(message, stream->in.bytes + PREFIX_SIZE, size);
    consume(&stream->in, PREFIX_SIZE + size);
    return message->failed ? HF__GRPC_BROKEN : HF__GRPC_OK;
}

int hf__grpc_receive(hf__grpc_stream *stream, hf__buffer *message, int64_t until_us)
{
    hf__grpc *grpc = stream->grpc;
    int       code = HF__GRPC_BROKEN;

    pthread_mutex_lock(&grpc->mutex);
    await_stream(grpc, stream, until_us);
    if (has_message(stream) && (!stream->unary || stream->code == HF__GRPC_OK))
        code = take_message(stream, message);
    else if (stream->code > HF__GRPC_OK)
        code = stream->code;
    else if (has_failed(grpc))
        hf__bytes_copy(stream->reason, sizeof stream->reason, hf__bytes_of(grpc->failure.text));
    else if (!stream->closed)
        code = HF__GRPC_TIMEOUT;
    pthread_mutex_unlock(&grpc->mutex);
    return code;
}

void hf__grpc_end(hf__grpc_stream *stream)
{
    hf__grpc *grpc = stream->grpc;

    pthread_mutex_lock(&grpc->mutex);
    if (stream->hh.tbl != NULL)
        HASH_DEL(grpc->streams, stream);
    if (!stream->closed && !has_failed(grpc)) {
        nghttp2_submit_rst_stream(grpc->session, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_CANCEL);
        flush(grpc);
    }
    pthread_mutex_unlock(&grpc->mutex);
    pthread_cond_destroy(&stream->changed);
    hf__buffer_finish(&stream->out);
    hf__buffer_finish(&stream->in);
    hf__grpc_unref(grpc);
}
