/* SPDX-License-Identifier: MIT */
/* See connection.h. */
#include "stores/zookeeper/net/connection.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/net/socket.h"

#define KEPT_MAX 65536 /* an empty buffer that is larger than this is freed */

static int no_memory(hf_error *err)
{
    return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection");
}

/* Removes the first `len` bytes. */
static void consume(hf__buffer *buffer, size_t len)
{
    buffer->len -= len;
    if (len > 0)
        memmove(buffer->bytes, buffer->bytes + len, buffer->len);
    if (buffer->len == 0 && buffer->capacity > KEPT_MAX)
        hf__buffer_finish(buffer);
}

/* Turns a failure of the stream into a status. */
static int explain(const hf__zk_connection *connection, int failure, hf_error *err)
{
    switch (failure) {
    case HF__STREAM_END:
        return hf__fail(err, HF_EUNREACHABLE, "%s has closed the connection", connection->peer);
    case HF__STREAM_NO_MEMORY:
    case HF__STREAM_NOT_TAKEN:
        return no_memory(err);
    case HF__STREAM_REFUSED:
        return HF_EREFUSED;
    default:
        return hf__fail_sys(err, HF_EUNREACHABLE, -failure, "the connection to %s broke", connection->peer);
    }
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
    got = hf__stream_receive(&connection->stream, 0, add_input, &connection->in, connection->peer, err);
    connection->unread = (hf__zk_input){.at = connection->in.bytes, .left = connection->in.len};
    return got < 0 ? explain(connection, got, err) : got > 0;
}

/* ---- opening and closing ---- */

static int fail_unconnected(const hf__zk_connection *connection, int error, hf_error *err)
{
    return hf__fail_sys(err, HF_EUNREACHABLE, error, "cannot connect to %s", connection->peer);
}

int hf__zk_connection_new(hf__zk_connection **result, const hf__zk_address *address, hf_error *err)
{
    hf__zk_connection *connection = calloc(1, sizeof *connection);

    if (connection == NULL)
        return no_memory(err);
    hf__zk_address_text(address, connection->peer);
    connection->stream.fd = hf__socket_connect((const struct sockaddr *)&address->socket, address->len);
    if (connection->stream.fd < 0) {
        fail_unconnected(connection, -connection->stream.fd, err);
        free(connection);
        return HF_EUNREACHABLE;
    }
    *result = connection;
    return HF_OK;
}

int hf__zk_connection_connect(hf__zk_connection *connection, int64_t server_timeout_ms, hf_error *err)
{
    int error = hf__socket_connected(connection->stream.fd);

    if (error != 0)
        return error == EINPROGRESS ? 0 : fail_unconnected(connection, error, err);
    hf__socket_set_ack_timeout(connection->stream.fd, server_timeout_ms);
    return 1;
}

int hf__zk_connection_secure(hf__zk_connection *connection, const hf__tls_config *tls, const char *host, hf_error *err)
{
    int result = connection->stream.tls == NULL ? hf__tls_new(&connection->stream.tls, tls, host, err) : HF_OK;

    if (result != HF_OK)
        return result;
    result = hf__stream_secure(&connection->stream, connection->peer, err);
    return result < 0 ? explain(connection, result, err) : result;
}

static int fail_foreign(const hf__zk_connection *connection, hf_error *err)
{
    return hf__fail(err, HF_EUNREACHABLE, "%s did not answer with ZooKeeper's handshake", connection->peer);
}

/* The reply counts even if the connection ends behind it, as it does when the session has expired. */
int hf__zk_connection_shake_hands(hf__zk_connection *connection, hf__zk_handshake *handshake, hf_error *err)
{
    hf__zk_handshake reply;
    hf__zk_input     message;
    int              got;

    if (!connection->has_greeted && !hf__zk_encode_handshake(&connection->out, handshake))
        return no_memory(err);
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
