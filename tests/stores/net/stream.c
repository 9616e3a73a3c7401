/* SPDX-License-Identifier: MIT */
/* A stream over a pair of sockets, with and without TLS. The test's own thread plays the server. */
#include "stores/net/stream.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/buffer.h"

#define PIECE 100000
#define PIECES 30 /* together far more than a socket takes */

static hf__stream stream;
static hf__buffer received;
static int        server_fd;
static SSL       *server_tls; /* NULL: plaintext */

static int open_plain(void **state)
{
    int fds[2];

    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    assert_int_equal(fcntl(fds[1], F_SETFL, O_NONBLOCK), 0);
    stream = (hf__stream){.fd = fds[0]};
    server_fd = fds[1];
    return 0;
}

static SSL *new_server_tls(void)
{
    SSL_CTX  *context = SSL_CTX_new(TLS_server_method());
    SSL      *ssl = SSL_new(context);
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    X509     *certificate = X509_new();

    X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 0);
    X509_set_pubkey(certificate, key);
    assert_true(X509_sign(certificate, key, NULL) > 0);
    assert_int_equal(SSL_use_cert_and_key(ssl, certificate, key, NULL, 1), 1);
    SSL_set_fd(ssl, server_fd);
    X509_free(certificate);
    EVP_PKEY_free(key);
    SSL_CTX_free(context);
    return ssl;
}

static int open_tls(void **state)
{
    const hf__tls_config config = {.on = true, .verify = HF__VERIFY_NONE};

    open_plain(state);
    server_tls = new_server_tls();
    assert_int_equal(hf__tls_new(&stream.tls, &config, "server", NULL), HF_OK);
    assert_int_equal(hf__stream_secure(&stream, NULL), 0);
    assert_false(stream.has_answered);
    SSL_accept(server_tls);
    assert_int_equal(hf__stream_secure(&stream, NULL), 1);
    assert_true(stream.has_answered);
    assert_int_equal(hf__stream_flush(&stream), 0);
    assert_int_equal(SSL_accept(server_tls), 1);
    return 0;
}

static int close_both(void **state)
{
    (void)state;
    hf__stream_close(&stream);
    hf__buffer_finish(&received);
    SSL_free(server_tls);
    server_tls = NULL;
    return close(server_fd);
}

static void server_reads(void)
{
    char    bytes[4096];
    ssize_t got;

    while ((got = server_tls != NULL ? SSL_read(server_tls, bytes, sizeof bytes)
                                     : read(server_fd, bytes, sizeof bytes)) > 0)
        hf__buffer_add(&received, bytes, (size_t)got);
}

static void server_writes(const char *text)
{
    int len = (int)strlen(text);

    assert_int_equal(server_tls != NULL ? SSL_write(server_tls, text, len) : write(server_fd, text, (size_t)len), len);
}

static bool collect(void *buffer, const char *bytes, size_t len)
{
    return hf__buffer_add(buffer, bytes, len);
}

static int receive(void)
{
    return hf__stream_receive(&stream, 0, collect, &received, NULL);
}

static void partial_writes_keep_every_byte_in_order(void **state)
{
    static char bytes[PIECES][PIECE];

    (void)state;
    for (size_t i = 0; i < PIECES; i++) {
        for (size_t k = 0; k < PIECE; k++)
            bytes[i][k] = (char)((i + k) % 127);
        assert_true(hf__stream_queue(&stream, bytes[i], PIECE));
        assert_int_equal(hf__stream_flush(&stream), 0);
        if (i % 8 == 0)
            server_reads();
    }
    assert_int_equal(hf__stream_events(&stream), POLLIN | POLLOUT);
    while (hf__stream_has_unsent(&stream)) {
        server_reads();
        assert_int_equal(hf__stream_flush(&stream), 0);
    }
    server_reads();
    assert_int_equal(hf__stream_events(&stream), POLLIN);
    assert_int_equal(received.len, sizeof bytes);
    assert_memory_equal(received.bytes, bytes, sizeof bytes);
}

static void data_before_the_end_arrives(void **state)
{
    int got;

    (void)state;
    server_writes("last ");
    server_writes("words");
    if (server_tls != NULL)
        SSL_shutdown(server_tls);
    shutdown(server_fd, SHUT_WR);
    do
        got = receive();
    while (got > 0);
    assert_int_equal(got, HF__STREAM_END);
    assert_string_equal(received.bytes, "last words");
}

static void a_sink_may_fail(void **state)
{
    (void)state;
    received.failed = true;
    server_writes("reply");
    assert_int_equal(receive(), HF__STREAM_NOT_TAKEN);
}

static void a_failed_send_returns_its_errno(void **state)
{
    (void)state;
    shutdown(stream.fd, SHUT_WR);
    assert_true(hf__stream_queue(&stream, "request", 7));
    assert_int_equal(hf__stream_flush(&stream), -EPIPE);
}

static void plaintext_within_tls_is_refused(void **state)
{
    (void)state;
    assert_int_equal(write(server_fd, "+OK\r\n+OK\r\n", 10), 10);
    assert_int_equal(receive(), HF__STREAM_REFUSED);
    assert_int_equal(received.len, 0);
}

#define PLAIN(test) cmocka_unit_test_setup_teardown(test, open_plain, close_both)
#define TLS(test) ((struct CMUnitTest){#test "_with_tls", test, open_tls, close_both, NULL})

int main(void)
{
    const struct CMUnitTest tests[] = {
        PLAIN(partial_writes_keep_every_byte_in_order),
        TLS(partial_writes_keep_every_byte_in_order),
        PLAIN(data_before_the_end_arrives),
        TLS(data_before_the_end_arrives),
        PLAIN(a_sink_may_fail),
        TLS(a_sink_may_fail),
        PLAIN(a_failed_send_returns_its_errno),
        TLS(a_failed_send_returns_its_errno),
        TLS(plaintext_within_tls_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
