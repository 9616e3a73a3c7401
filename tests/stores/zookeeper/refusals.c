/* SPDX-License-Identifier: MIT */
/* Servers that refuse a client, and ports of other services. The error names the cause, and an acquire waits where
 * waiting helps. */
#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fixture.h"
#include "lib/server.h"

#define CONNECTIONS 2
#define CLIENTS 100 /* connections that the mock service accepts */

static int open_at_port(hf_client **client, const char *user, int port, int64_t timeout_ms, hf_error *err)
{
    char url[200];

    snprintf(url, sizeof url, "zookeeper://%s127.0.0.1:%d/refusals", user, port);
    return hf_open(client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = timeout_ms), err);
}

/* The server accepts the connection, and rejects the first request of an unauthenticated client. */
static void missing_credentials_are_reported(void **state)
{
    (void)state;
    zk_server  strict;
    hf_client *client = NULL;
    hf_lock   *lock;
    hf_error   err;

    setenv("JAVA_TOOL_OPTIONS", "-Dzookeeper.enforce.auth.enabled=true -Dzookeeper.enforce.auth.schemes=digest", 1);
    assert_true(zk_server_start(&strict, "strict", 0));
    unsetenv("JAVA_TOOL_OPTIONS");
    assert_status(HF_EREFUSED, open_at_port(&client, "", strict.port, SERVER_TIMEOUT_MS, &err));
    assert_non_null(strstr(err.text, "user and password"));
    assert_status_err(HF_OK, open_at_port(&client, "alice:s3cret@", strict.port, SERVER_TIMEOUT_MS, &err), &err);
    lock = must_mutex(client, "job", NULL);
    must_acquire(lock, 20000);
    must_release(lock);
    hf_free(lock);
    close_client(client);
    zk_server_stop(&strict);
}

static void allow_connections(int count)
{
    char  path[4400];
    FILE *config;

    snprintf(path, sizeof path, "%s/zoo.cfg", server.dir);
    config = fopen(path, "ae");
    assert_non_null(config);
    fprintf(config, "maxClientCnxns=%d\n", count);
    assert_int_equal(fclose(config), 0);
    zk_server_kill(&server);
    assert_true(zk_server_restart(&server));
}

/* Each client has one connection, and many clients may share one address. */
static void an_acquire_waits_at_the_connection_limit(void **state)
{
    (void)state;
    zhandle_t *others[CONNECTIONS];
    hf_client *client;
    hf_lock   *lock, *second;
    hf_error   err;
    acquirer   a = {0};

    allow_connections(CONNECTIONS);
    zookeeper_close(raw);
    for (int i = 0; i < CONNECTIONS; i++)
        assert_non_null(others[i] = raw_open(server.port, 60000, NULL));
    assert_status_err(HF_OK, open_at_port(&client, "", server.port, 4000, &err), &err);
    lock = must_mutex(client, "job", NULL);
    second = must_mutex(client, "other", NULL);
    assert_status(HF_EUNREACHABLE, hf_acquire(second, HF_NOWAIT, NULL, &err));
    assert_non_null(strstr(err.text, "maxClientCnxns"));
    acquirer_start(&a, lock, 60000, 0);
    zookeeper_close(others[0]);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    hf_free(lock);
    hf_free(second);
    close_client(client);
    zookeeper_close(others[1]);
    allow_connections(0);
    raw = raw_open(server.port, 60000, NULL);
    assert_non_null(raw);
}

/* ---- ports of other services ---- */

typedef struct service {
    int         fd, port;
    const char *greeting;
    size_t      len;
    pthread_t   thread;
} service;

/* Sends the greeting and keeps the connection open. Without a greeting, closes it on the first input. */
static void *serve(void *arg)
{
    service *s = arg;
    char     byte;
    int      fd, kept[CLIENTS], count = 0;

    while (count < CLIENTS && (fd = accept(s->fd, NULL, NULL)) >= 0) {
        kept[count++] = fd;
        if (s->len > 0)
            send(fd, s->greeting, s->len, MSG_NOSIGNAL);
        else if (recv(fd, &byte, 1, 0) >= 0)
            close(kept[--count]);
    }
    while (count > 0)
        close(kept[--count]);
    return NULL;
}

static void service_start(service *s, void *(*run)(void *))
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

    s->port = server_port();
    address.sin_port = htons((uint16_t)s->port);
    s->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(s->fd, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(s->fd, 10), 0);
    assert_int_equal(pthread_create(&s->thread, NULL, run, s), 0);
}

static void service_stop(service *s)
{
    shutdown(s->fd, SHUT_RDWR);
    pthread_join(s->thread, NULL);
    close(s->fd);
}

/* The greeting is that of a MariaDB server. */
static void open_fails_on_the_port_of_another_service(void **state)
{
    (void)state;
    static const char greeting[] = "Z\0\0\0\n5.5.5-10.11.6-MariaDB-0+deb12u1\0\x1f\0\0\0QW>x_a)r\0\xfe\xf7-\2\0\xff\x81"
                                   "\x15\0\0\0\0\0\0=\0\0\0!m[|9J]uP:{e\0mysql_native_password";
    service           speaks = {.greeting = greeting, .len = sizeof greeting}, closes = {.len = 0};
    hf_client        *client = NULL;
    hf_error          err;

    service_start(&speaks, serve);
    assert_status(HF_EUNREACHABLE, open_at_port(&client, "", speaks.port, SHORT_TIMEOUT_MS, &err));
    if (strstr(err.text, "another service") == NULL)
        fail_msg("%s", err.text);
    service_stop(&speaks);
    service_start(&closes, serve);
    assert_status(HF_EUNREACHABLE, open_at_port(&client, "", closes.port, SHORT_TIMEOUT_MS, &err));
    if (strstr(err.text, "TLS") == NULL)
        fail_msg("%s", err.text);
    service_stop(&closes);
}

#define HANDSHAKE(read_only) "\0\0\0\x25\0\0\0\0\0\0\x9c\x40\0\0\0\0\0\0\0\7\0\0\0\x10sixteen letters." read_only
#define REPLY(xid) "\0\0\0\x10\0\0\0" xid "\0\0\0\0\0\0\0\1\xff\xff\xff\x9b" /* no node */
#define SCRIPT(bytes) {.greeting = bytes, .len = sizeof bytes - 1}

/* The first script shows that the others fail for their one flaw. */
static void a_server_that_breaks_the_protocol_is_not_used(void **state)
{
    (void)state;
    service scripts[] = {
        SCRIPT(HANDSHAKE("\0") REPLY("\1")),
        SCRIPT(HANDSHAKE("\1") REPLY("\1")),                    /* a read-only session */
        SCRIPT(HANDSHAKE("\0") REPLY("\0")),                    /* the reply to another request */
        SCRIPT(HANDSHAKE("\0") "\x7f\xff\xff\xff" REPLY("\1")), /* a message of 2 GB */
    };

    for (size_t i = 0; i < sizeof scripts / sizeof scripts[0]; i++) {
        hf_client *client = NULL;
        service_start(&scripts[i], serve);
        assert_status(i == 0 ? HF_OK : HF_EUNREACHABLE,
                      open_at_port(&client, "", scripts[i].port, i == 0 ? SERVER_TIMEOUT_MS : 300, NULL));
        service_stop(&scripts[i]);
        if (client != NULL)
            hf_close(client, 0);
    }
}

/* A busy server at its connection limit: it closes every connection except the first silent one, which is a probe. */
static void *reject_late(void *arg)
{
    service *s = arg;
    int      fd, probe = -1;

    while ((fd = accept(s->fd, NULL, NULL)) >= 0) {
        if (probe < 0 && poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 100) == 0)
            probe = fd;
        else
            close(fd);
    }
    if (probe >= 0)
        close(probe);
    return NULL;
}

static void a_slow_server_at_its_connection_limit_is_recognized(void **state)
{
    (void)state;
    service    slow = {0};
    hf_client *client;
    hf_error   err;

    service_start(&slow, reject_late);
    assert_status_err(HF_OK, open_at_port(&client, "", slow.port, 5000, &err), &err);
    close_client(client);
    service_stop(&slow);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(missing_credentials_are_reported),
        cmocka_unit_test(an_acquire_waits_at_the_connection_limit),
        cmocka_unit_test(open_fails_on_the_port_of_another_service),
        cmocka_unit_test(a_server_that_breaks_the_protocol_is_not_used),
        cmocka_unit_test(a_slow_server_at_its_connection_limit_is_recognized),
    };

    return cmocka_run_group_tests(tests, fixture_setup, fixture_teardown);
}
