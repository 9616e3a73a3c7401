/* SPDX-License-Identifier: MIT */
/*
 * Host names that resolve slowly, change, or have several addresses. The test defines its own getaddrinfo(), which
 * the statically linked library objects use. The addresses lead to the test's servers.
 */
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "stores/redis/unit_fixture.h"

static redis_server *one, *two;

/* ---- the name service ---- */

static atomic_int  moving_port, dead_port, silent_port, calls;
static atomic_bool hung;

/* Allocates one block per element, as libc does. */
static struct addrinfo *element(int port, struct addrinfo *next)
{
    struct addrinfo    *info = calloc(1, sizeof *info + sizeof(struct sockaddr_in));
    struct sockaddr_in *address = (struct sockaddr_in *)(info + 1);

    assert_non_null(info);
    address->sin_family = AF_INET;
    address->sin_port = htons((uint16_t)port);
    address->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    info->ai_family = AF_INET;
    info->ai_socktype = SOCK_STREAM;
    info->ai_addr = (struct sockaddr *)address;
    info->ai_addrlen = sizeof *address;
    info->ai_next = next;
    return info;
}

/* Hidden, so that no other library finds them. */
__attribute__((visibility("hidden"))) int getaddrinfo(const char *name, const char *service,
                                                      const struct addrinfo *hints, struct addrinfo **list)
{
    (void)service;
    if (hints != NULL && (hints->ai_flags & AI_NUMERICHOST))
        return EAI_NONAME;
    atomic_fetch_add(&calls, 1);
    while (strcmp(name, "slow.test") == 0 && atomic_load(&hung))
        usleep(5000);
    if (strcmp(name, "gone.test") == 0)
        return EAI_NONAME;
    if (strcmp(name, "several.test") == 0)
        *list = element(dead_port, element(dead_port, element(atomic_load(&moving_port), NULL)));
    else if (strcmp(name, "silent-first.test") == 0)
        *list = element(silent_port, element(atomic_load(&moving_port), NULL));
    else
        *list = element(atomic_load(&moving_port), NULL);
    return 0;
}

__attribute__((visibility("hidden"))) void freeaddrinfo(struct addrinfo *list)
{
    while (list != NULL) {
        struct addrinfo *next = list->ai_next;
        free(list);
        list = next;
    }
}

/* ---- a client ---- */

/* Returns which of the two servers replies, or 0. */
static int server_number(fixture *f)
{
    size_t      len;
    char       *text = format_command(&len, "GET", "who");
    redisReply *reply = hf__multiplexer_call(f->mux, text, len, hf__after_ms(hf__now_us(), PATIENCE_MS), &f->err);
    int         number = 0;

    free(text);
    if (reply != NULL && reply->type == REDIS_REPLY_STRING)
        number = atoi(reply->str);
    if (reply != NULL)
        freeReplyObject(reply);
    return number;
}

static void await_server(fixture *f, int number)
{
    for (int64_t until_us = hf__after_ms(hf__now_us(), PATIENCE_MS); server_number(f) != number; usleep(5000))
        if (hf__now_us() > until_us)
            fail_msg("%s", f->err.text);
}

/* A hung resolver costs the caller only its timeout, and the number of resolver threads is limited. Further
 * lookups wait for one of them. */
static void a_hung_resolver_is_abandoned(void **state)
{
    int64_t         begin_us = hf__now_us();
    fixture         f;
    hf__connection *links[40];

    (void)state;
    atomic_store(&hung, true);
    fixture_timeout_ms = TIMEOUT_MS;
    assert_int_equal(fixture_try_open(&f, "redis://slow.test"), HF_EUNREACHABLE);
    assert_non_null(strstr(f.err.text, "slow.test"));
    assert_non_null(strstr(f.err.text, "resolved in time"));
    assert_true(hf__now_us() - begin_us < PATIENCE_MS / 2 * HF_US_PER_MS);
    for (size_t i = 0; i < 40; i++) {
        links[i] = hf__connection_new(&f.config, &f.endpoint, hf__after_ms(hf__now_us(), PATIENCE_MS));
        assert_int_equal(hf__connection_advance(links[i], &f.err), HF__CONNECTION_OPENING);
    }
    for (size_t i = 0; i < 40; i++)
        hf__connection_close(links[i]);
    assert_true(atomic_load(&calls) <= 16);
    fixture_close(&f);
    atomic_store(&hung, false);
    while (fixture_try_open(&f, "redis://slow.test") != HF_OK) { /* until a resolver thread has ended */
        assert_true(hf__now_us() - begin_us < PATIENCE_MS * HF_US_PER_MS);
        fixture_close(&f);
        usleep(5000);
    }
    assert_int_equal(server_number(&f), 1);
    fixture_close(&f);
}

/* The name resolves to a new master, and the old one has become a replica. */
static void a_name_that_moved_is_followed(void **state)
{
    fixture f;

    (void)state;
    fixture_open(&f, "redis://moving.test");
    assert_int_equal(server_number(&f), 1);
    redis_do(one, "REPLICAOF 127.0.0.1 %d", redis_port(two));
    atomic_store(&moving_port, redis_port(two));
    hf__multiplexer_reconnect(f.mux, "takes no writes (READONLY)");
    await_server(&f, 2);
    assert_int_equal(hf__multiplexer_generation(f.mux), 1);
    redis_do(one, "REPLICAOF NO ONE");
    redis_do(one, "SET who 1");
    atomic_store(&moving_port, redis_port(one));
    redis_do(two, "CLIENT KILL TYPE normal SKIPME yes");
    await_server(&f, 1);
    fixture_close(&f);
}

/* The first addresses are dead. */
static void every_address_is_tried(void **state)
{
    fixture f;
    char    address[400];

    (void)state;
    fixture_open(&f, "redis-cluster://gone.test,several.test");
    assert_int_equal(server_number(&f), 1);
    assert_string_equal(hf__multiplexer_address(f.mux, address, sizeof address), "several.test:6379 (127.0.0.1)");
    fixture_close(&f);
    assert_int_equal(fixture_try_open(&f, "redis://gone.test"), HF_EUNREACHABLE);
    assert_non_null(strstr(f.err.text, "cannot resolve"));
    fixture_close(&f);
}

/* The open ends long before the silent address has used up its timeout. */
static void a_silent_address_is_passed(void **)
{
    char    upstream[32];
    int64_t begin_us = hf__now_us();
    fixture f;

    snprintf(upstream, sizeof upstream, "127.0.0.1:%d", redis_port(two));
    proxy *silent = proxy_start(upstream);
    int    rule = proxy_add(silent, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    silent_port = proxy_port(silent);
    fixture_timeout_ms = 10 * PATIENCE_MS;
    fixture_open(&f, "redis://silent-first.test");
    assert_true(hf__now_us() - begin_us < PATIENCE_MS * HF_US_PER_MS);
    assert_true(proxy_await(silent, rule, 1, PATIENCE_MS));
    assert_int_equal(server_number(&f), 1);
    fixture_close(&f);
    proxy_end(silent);
}

static void an_unknown_host_name_is_reported(void **state)
{
    fixture f;
    int64_t begin_us = hf__now_us();

    (void)state;
    assert_int_equal(fixture_try_open(&f, "redis://gone.test"), HF_EUNREACHABLE);
    assert_non_null(strstr(f.err.text, "gone.test"));
    assert_true(hf__now_us() - begin_us < PATIENCE_MS * HF_US_PER_MS);
    fixture_close(&f);
}

static int start_servers(void **state)
{
    (void)state;
    dead_port = fixture_dead_port();
    one = redis_start(NULL);
    two = redis_start(NULL);
    redis_do(one, "SET who 1");
    redis_do(two, "SET who 2");
    atomic_store(&moving_port, redis_port(one));
    return 0;
}

static int end_servers(void **state)
{
    (void)state;
    redis_end(one);
    redis_end(two);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hung_resolver_is_abandoned),     cmocka_unit_test(a_name_that_moved_is_followed),
        cmocka_unit_test(every_address_is_tried),           cmocka_unit_test(a_silent_address_is_passed),
        cmocka_unit_test(an_unknown_host_name_is_reported),
    };

    return cmocka_run_group_tests_name("redis-resolve", tests, start_servers, end_servers);
}
