/* SPDX-License-Identifier: MIT */
/* TLS works on memory, so it never waits for the socket. What it has encrypted moves to `out` at each flush. */
#include "stores/net/stream.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/array.h"
#include "base/error.h"
#include "stores/net/socket.h"

#define OUT_MIN 4096
#define OUT_KEEP (256U << 10) /* a larger output buffer is freed when it becomes empty */

void hf__stream_close(hf__stream *stream)
{
    if (stream->fd >= 0)
        hf__os_close_socket(stream->fd);
    hf__tls_free(stream->tls);
    if (stream->out != NULL)
        explicit_bzero(stream->out, stream->out_capacity);
    free(stream->out);
}

int hf__stream_fail(const hf__stream *stream, int failure, hf_error *err)
{
    const char *kind = stream->kind, *address = stream->address;

    switch (failure) {
    case HF__STREAM_END:
        return hf__fail(err, HF_EUNREACHABLE, "%s %s closed the connection", kind, address);
    case HF__STREAM_NO_MEMORY:
    case HF__STREAM_NOT_TAKEN:
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for the connection to %s %s", kind, address);
    case HF__STREAM_REFUSED:
        return HF_EREFUSED;
    default:
        return hf__fail_sys(err, HF_EUNREACHABLE, -failure, "lost the connection to %s %s", kind, address);
    }
}

/* ---- writing ---- */

/* Returns the place for `more` bytes behind the output, or NULL if out of memory. */
static char *reserve(hf__stream *stream, size_t more)
{
    if (stream->out_from > 0 && stream->out_from + stream->out_len + more > stream->out_capacity) {
        memmove(stream->out, stream->out + stream->out_from, stream->out_len);
        stream->out_from = 0;
    }
    if (!HF_RESERVE(stream->out, stream->out_capacity, MAX(stream->out_len + more, OUT_MIN)))
        return NULL;
    return stream->out + stream->out_from + stream->out_len;
}

bool hf__stream_queue(hf__stream *stream, const void *bytes, size_t len)
{
    char *end;

    if (len == 0)
        return true;
    if (stream->tls != NULL)
        return hf__tls_write(stream->tls, bytes, len);
    end = reserve(stream, len);
    if (end == NULL)
        return false;
    memcpy(end, bytes, len);
    stream->out_len += len;
    return true;
}

/* Returns false if memory runs out. The rest then stays in the TLS layer. */
static bool take_encrypted(hf__stream *stream)
{
    size_t got;

    do {
        char *end = reserve(stream, HF__STREAM_CHUNK);

        if (end == NULL)
            return hf__tls_to_drain(stream->tls) == 0;
        got = hf__tls_drain(stream->tls, end, HF__STREAM_CHUNK);
        stream->out_len += got;
    } while (got > 0);
    return true;
}

static void rewind_output(hf__stream *stream)
{
    stream->out_from = 0;
    if (stream->out_capacity <= OUT_KEEP)
        return;
    free(stream->out);
    stream->out = NULL;
    stream->out_capacity = 0;
}

int hf__stream_flush(hf__stream *stream)
{
    int result = stream->tls == NULL || take_encrypted(stream) ? 0 : HF__STREAM_NO_MEMORY;

    while (stream->out_len > 0) {
        int64_t sent = hf__socket_send(stream->fd, stream->out + stream->out_from, stream->out_len);

        if (sent <= 0)
            return sent < 0 ? (int)sent : result;
        stream->out_from += (size_t)sent;
        stream->out_len -= (size_t)sent;
    }
    rewind_output(stream);
    return result;
}

bool hf__stream_has_unsent(const hf__stream *stream)
{
    return stream->out_len > 0 || (stream->tls != NULL && hf__tls_to_drain(stream->tls) > 0);
}

short hf__stream_events(const hf__stream *stream)
{
    return hf__stream_has_unsent(stream) ? POLLIN | POLLOUT : POLLIN;
}

/* ---- reading ---- */

/* Receives into `in`. With TLS, the bytes go on to the TLS layer, and `in` is free again. */
static int receive_chunk(hf__stream *stream, int64_t until_us)
{
    int64_t got = hf__socket_receive(stream->fd, stream->in, sizeof stream->in, until_us);

    if (got == HF__SOCKET_END)
        return HF__STREAM_END;
    if (got > 0 && stream->tls != NULL && !hf__tls_feed(stream->tls, stream->in, (size_t)got))
        return HF__STREAM_NO_MEMORY;
    return (int)got;
}

int hf__stream_receive(hf__stream *stream, int64_t until_us, hf__stream_sink *sink, void *arg, hf_error *err)
{
    int     got = receive_chunk(stream, until_us);
    int64_t len;

    if (got <= 0)
        return got;
    if (stream->tls == NULL)
        return sink(arg, stream->in, (size_t)got) ? got : HF__STREAM_NOT_TAKEN;
    /* poll() would not report what stays in the TLS layer. */
    while ((len = hf__tls_read(stream->tls, stream->in, sizeof stream->in, stream->address, err)) > 0)
        if (!sink(arg, stream->in, (size_t)len))
            return HF__STREAM_NOT_TAKEN;
    if (len == HF__TLS_END)
        return HF__STREAM_END;
    return len < 0 ? HF__STREAM_REFUSED : got;
}

/* ---- the TLS handshake ---- */

int hf__stream_secure(hf__stream *stream, hf_error *err)
{
    int got = receive_chunk(stream, 0), done;

    if (got < 0)
        return got;
    stream->has_answered = stream->has_answered || got > 0;
    done = hf__tls_handshake(stream->tls, stream->address, err);
    if (done == 0)
        return hf__stream_flush(stream);
    return done < 0 ? HF__STREAM_REFUSED : 1;
}
