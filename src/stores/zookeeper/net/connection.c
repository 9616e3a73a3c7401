/* SPDX-License-Identifier: MIT */
/* See connection.h. */
#include "stores/zookeeper/net/connection.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"

#define KEPT_MAX 65536 /* an empty buffer that is larger than this is freed */

/* Removes the first `len` bytes. */
static void consume(hf__buffer *buffer, size_t len)
{
    buffer->len -= len;
    if (len > 0)
        memmove(buffer->bytes, buffer->bytes + len, buffer->len);
    if (buffer->len == 0 && buffer->capacity > KEPT_MAX)
        hf__buffer_finish(buffer);
}

/* ---- output and input ---- */

void hf__zk_connection_flush(hf__zk_connection *connection)
{
    bool queued = hf__stream_queue(&connection->stream, connection->out.bytes, connection->out.len);

    consume(&connection->out, connection->out.len);
    if (!queued || hf__stream_flush(&connection->stream) < 0)
        hf__zk_connection_shut_down(connection);
}

short hf__zk_connection_events(const hf__zk_connection *connection)
{
    return connection->out.len > 0 || hf__stream_has_unsent(&connection->stream) ? POLLIN | POLLOUT : POLLIN;
}

static bool add_input(void *in, const char *bytes, size_t len)
{
    return hf__buffer_add(in, bytes, len);
}

int hf__zk_connection_receive(hf__zk_connection *connection, hf_error *err)
{
    int got;

    consume(&connection->in, connection->in.len - connection->unread.left);
    got = hf__stream_receive(&connection->stream, 0, add_input, &connection->in, err);
    connection->unread = (hf__zk_input){.at = connection->in.bytes, .left = connection->in.len};
    return got < 0 ? hf__stream_fail(&connection->stream, got, err) : got > 0;
}

/* ---- opening and closing ---- */

static void destroy(hf__stream *stream)
{
    hf__zk_connection_free((hf__zk_connection *)stream);
}

static int fail_foreign(const hf__zk_connection *connection, hf_error *err)
{
    return hf__fail(err, HF_EUNREACHABLE, "%s did not answer with ZooKeeper's handshake", connection->stream.address);
}

/* The reply counts even if the connection ends behind it, as it does when the session has expired. */
static int shake_hands(hf__stream *stream, void *arg, hf_error *err)
{
    hf__zk_connection *connection = (hf__zk_connection *)stream;
    hf__zk_handshake  *handshake = arg;
    hf__zk_handshake   reply;
    hf__zk_input       message;
    int                got;

    if (!connection->has_greeted && !hf__zk_encode_handshake(&connection->out, handshake))
        return hf__stream_fail(stream, HF__STREAM_NO_MEMORY, err);
    connection->has_greeted = true;
    hf__zk_connection_flush(connection);
    got = hf__zk_connection_receive(connection, err);
    if (!hf__zk_decode_message(&connection->unread, HF__ZK_HANDSHAKE_MAX, &message))
        return connection->unread.malformed ? fail_foreign(connection, err) : MIN(got, 0);
    if (!hf__zk_decode_handshake(&message, &reply))
        return fail_foreign(connection, err);
    *handshake = reply;
    return 1;
}

const hf__dial_protocol hf__zk_protocol = {
    .size = sizeof(hf__zk_connection), .destroy = destroy, .shake_hands = shake_hands};

void hf__zk_connection_drain(hf__zk_connection *connection, int64_t until_us)
{
    do {
        hf__zk_connection_flush(connection);
        hf__socket_wait(connection->stream.fd, hf__zk_connection_events(connection), until_us);
        connection->unread.left = 0;
    } while (hf__zk_connection_receive(connection, NULL) >= 0 && hf__now_us() < until_us);
}

void hf__zk_connection_shut_down(const hf__zk_connection *connection)
{
    if (connection->stream.fd >= 0)
        shutdown(connection->stream.fd, SHUT_RDWR);
}

void hf__zk_connection_free(hf__zk_connection *connection)
{
    hf__zk_connection_shut_down(connection);
    hf__stream_close(&connection->stream);
    hf__buffer_finish(&connection->out);
    hf__buffer_finish(&connection->in);
    free(connection);
}
