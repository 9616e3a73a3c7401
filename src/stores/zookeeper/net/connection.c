/* SPDX-License-Identifier: MIT */
/* See connection.h. */
#include "stores/zookeeper/net/connection.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/shared/transport/socket.h"

#define CHUNK 16000    /* bytes per receive, which bounds the replies that one turn handles */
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

/* ---- output ---- */

/* Also takes what TLS itself has to send. */
static bool encrypt_output(hf__zk_connection *connection)
{
    hf__buffer *to = &connection->encrypted;
    size_t      len;

    if (!hf__tls_write(connection->tls, connection->out.bytes, connection->out.len))
        return false;
    consume(&connection->out, connection->out.len);
    len = hf__tls_to_drain(connection->tls);
    if (!hf__buffer_reserve(to, len))
        return false;
    to->len += hf__tls_drain(connection->tls, to->bytes + to->len, len);
    return true;
}

static bool send_some(int fd, hf__buffer *buffer)
{
    int64_t sent = buffer->len > 0 ? hf__socket_send(fd, buffer->bytes, buffer->len) : 0;

    consume(buffer, sent >= 0 ? (size_t)sent : buffer->len);
    return sent >= 0;
}

void hf__zk_connection_flush(hf__zk_connection *connection)
{
    bool sent = connection->tls == NULL
                    ? send_some(connection->fd, &connection->out)
                    : encrypt_output(connection) && send_some(connection->fd, &connection->encrypted);

    if (!sent)
        hf__zk_connection_shut_down(connection);
}

short hf__zk_connection_events(const hf__zk_connection *connection)
{
    return connection->out.len > 0 || connection->encrypted.len > 0 ? POLLIN | POLLOUT : POLLIN;
}

/* ---- input ---- */

static int fail_closed(const hf__zk_connection *connection, hf_error *err)
{
    return hf__fail(err, HF_EUNREACHABLE, "%s has closed the connection", connection->peer);
}

/* Receives into the free space of `in`. Returns the number of bytes, or a negative status. */
static int receive_chunk(hf__zk_connection *connection, hf_error *err)
{
    hf__buffer *in = &connection->in;
    int64_t     got;

    if (!hf__buffer_reserve(in, CHUNK))
        return no_memory(err);
    got = hf__socket_receive(connection->fd, in->bytes + in->len, CHUNK, 0);
    if (got == HF__SOCKET_END)
        return fail_closed(connection, err);
    if (got < 0)
        return hf__fail_sys(err, HF_EUNREACHABLE, (int)-got, "the connection to %s broke", connection->peer);
    if (connection->tls == NULL)
        in->len += (size_t)got;
    else if (got > 0 && !hf__tls_feed(connection->tls, in->bytes + in->len, (size_t)got))
        return no_memory(err);
    return (int)got;
}

/* Takes all that TLS has, because poll() would not report it. */
static int decrypt_input(hf__zk_connection *connection, hf_error *err)
{
    hf__buffer *in = &connection->in;
    int64_t     got;

    do {
        if (!hf__buffer_reserve(in, CHUNK))
            return no_memory(err);
        got = hf__tls_read(connection->tls, in->bytes + in->len, CHUNK, connection->peer, err);
        in->len += got > 0 ? (size_t)got : 0;
    } while (got > 0);
    return got == HF__TLS_END ? fail_closed(connection, err) : (int)got;
}

int hf__zk_connection_receive(hf__zk_connection *connection, hf_error *err)
{
    int got, status = HF_OK;

    consume(&connection->in, connection->in.len - connection->unread.left);
    got = receive_chunk(connection, err);
    if (got > 0 && connection->tls != NULL)
        status = decrypt_input(connection, err);
    connection->unread = (hf__zk_input){.at = connection->in.bytes, .left = connection->in.len};
    if (got < 0)
        return got;
    return status != HF_OK ? status : got > 0;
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
    connection->fd = hf__socket_connect((const struct sockaddr *)&address->socket, address->len);
    if (connection->fd < 0) {
        fail_unconnected(connection, -connection->fd, err);
        free(connection);
        return HF_EUNREACHABLE;
    }
    *result = connection;
    return HF_OK;
}

int hf__zk_connection_connect(hf__zk_connection *connection, int64_t server_timeout_ms, hf_error *err)
{
    int error = hf__socket_connected(connection->fd);

    if (error != 0)
        return error == EINPROGRESS ? 0 : fail_unconnected(connection, error, err);
    hf__socket_set_ack_timeout(connection->fd, server_timeout_ms);
    return 1;
}

int hf__zk_connection_secure(hf__zk_connection *connection, const hf__tls_config *tls, const char *host, hf_error *err)
{
    int result =
        connection->tls == NULL ? hf__tls_new(&connection->tls, tls, host, err) : receive_chunk(connection, err);

    if (result >= 0)
        result = hf__tls_handshake(connection->tls, connection->peer, err);
    if (result == 0)
        hf__zk_connection_flush(connection);
    return result;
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
        hf__socket_wait(connection->fd, hf__zk_connection_events(connection), until_us);
        connection->unread.left = 0;
    } while (hf__zk_connection_receive(connection, NULL) >= 0 && hf__now_us() < until_us);
}

void hf__zk_connection_shut_down(const hf__zk_connection *connection)
{
    shutdown(connection->fd, SHUT_RDWR);
}

void hf__zk_connection_free(hf__zk_connection *connection)
{
    hf__zk_connection_shut_down(connection);
    close(connection->fd);
    hf__tls_free(connection->tls);
    hf__buffer_finish(&connection->out);
    hf__buffer_finish(&connection->encrypted);
    hf__buffer_finish(&connection->in);
    free(connection);
}
