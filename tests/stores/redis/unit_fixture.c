/* SPDX-License-Identifier: MIT */
/* See unit_fixture.h. */
#include "unit_fixture.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/url/url.h"

redis_server *fixture_server;
int64_t       fixture_timeout_ms = PATIENCE_MS;

/* ---- a multiplexer and what it needs ---- */

static int open_within(fixture *f, const char *url, int64_t ms)
{
    memset(f, 0, sizeof *f);
    f->env.server_timeout_ms = fixture_timeout_ms;
    fixture_timeout_ms = PATIENCE_MS;
    f->env.program = "conn-test";
    assert_int_equal(hf__url_parse(&f->url, url, &f->err), HF_OK);
    if (hf__redis_config_read(&f->config, &f->url, &f->env, &f->err) != HF_OK)
        fail_msg("%s", f->err.text);
    assert_true(hf__endpoint_init(&f->endpoint, f->config.hosts, f->config.host_count));
    assert_int_equal(hf__event_loop_open(&f->loop, "hf-redis", &f->err), HF_OK);
    return hf__multiplexer_new(&f->mux, &f->config, &f->endpoint, &f->env, f->loop, hf__after_ms(hf__now_us(), ms),
                               &f->err);
}

int fixture_try_open(fixture *f, const char *url)
{
    return open_within(f, url, fixture_timeout_ms);
}

void fixture_close(fixture *f)
{
    hf__multiplexer_free(f->mux);
    hf__event_loop_close(f->loop);
    hf__endpoint_finish(&f->endpoint);
    hf__redis_config_finish(&f->config);
    hf__url_finish(&f->url);
}

void fixture_open(fixture *f, const char *url)
{
    if (open_within(f, url, PATIENCE_MS) != HF_OK)
        fail_msg("%s", f->err.text);
}

void fixture_open_proxy(fixture *f, proxy *p)
{
    char url[64];

    snprintf(url, sizeof url, "redis://127.0.0.1:%d", proxy_port(p));
    fixture_open(f, url);
}

char *format_command(size_t *len, const char *command, const char *argument)
{
    hf__buffer text = {.bytes = NULL};

    hf__resp_command(&text, HF__WORDS(command, argument));
    assert_false(text.failed);
    *len = text.len;
    return text.bytes;
}

redisReply *fixture_call(fixture *f, int64_t ms, const char *command, const char *argument)
{
    size_t      len;
    char       *text = format_command(&len, command, argument);
    redisReply *reply;

    assert_non_null(text);
    memset(&f->err, 0, sizeof f->err);
    reply = hf__multiplexer_call(f->mux, text, len, hf__after_ms(hf__now_us(), ms), &f->err);
    free(text);
    return reply;
}

bool fixture_echo(fixture *f, int64_t ms)
{
    char        argument[HF_ID_HEX];
    hf_id       id;
    redisReply *reply;

    assert_true(hf__id_random(&id));
    hf__id_hex(&id, argument);
    reply = fixture_call(f, ms, "ECHO", argument);
    if (reply == NULL)
        return false;
    assert_int_equal(reply->type, REDIS_REPLY_STRING);
    assert_string_equal(reply->str, argument);
    freeReplyObject(reply);
    return true;
}

void fixture_await_echo(fixture *f)
{
    int64_t until_us = hf__after_ms(hf__now_us(), PATIENCE_MS);

    while (!fixture_echo(f, TIMEOUT_MS)) {
        assert_int_not_equal(f->err.text[0], '\0');
        if (hf__now_us() > until_us)
            fail_msg("%s", f->err.text);
        usleep(5000);
    }
}

/* ---- single commands ---- */

static void echo_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    echo *e = command->owner;

    e->calls++;
    e->answered = reply != NULL;
    snprintf(e->reason, sizeof e->reason, "%s", err != NULL ? err->text : "");
    e->wrong = reply != NULL ? reply->type != REDIS_REPLY_STRING || strcmp(reply->str, e->expected) != 0
                             : err == NULL || err->text[0] == '\0' || err->status >= 0;
    if (reply != NULL)
        freeReplyObject(reply);
    atomic_store(&e->finished, true);
}

void echo_prepare(echo *e, int64_t ms)
{
    hf_id id;

    memset(e, 0, sizeof *e);
    assert_true(hf__id_random(&id));
    hf__id_hex(&id, e->expected);
    e->text = format_command(&e->command.len, "ECHO", e->expected);
    assert_non_null(e->text);
    e->command.text = e->text;
    e->command.deadline_us = hf__after_ms(hf__now_us(), ms);
    e->command.done = echo_done;
    e->command.owner = e;
}

void echo_await(const echo *e)
{
    int64_t until_us = hf__after_ms(hf__now_us(), PATIENCE_MS);

    while (!atomic_load(&e->finished)) {
        assert_true(hf__now_us() < until_us);
        usleep(500);
    }
}

/* The socket stays bound and never listens. It covers IPv4 and, if the machine has it, IPv6. */
int fixture_dead_port(void)
{
    union {
        struct sockaddr     any;
        struct sockaddr_in  v4;
        struct sockaddr_in6 v6;
    } address = {.v6 = {.sin6_family = AF_INET6}};
    socklen_t len = sizeof address;
    int       fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0) {
        address.v4.sin_family = AF_INET;
        fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    }
    assert_int_equal(bind(fd, &address.any, len), 0);
    assert_int_equal(getsockname(fd, &address.any, &len), 0);
    return ntohs(address.v4.sin_port);
}

int fixture_start_server(void **state)
{
    (void)state;
    fixture_server = redis_start(NULL);
    return 0;
}

int fixture_end_server(void **state)
{
    (void)state;
    redis_end(fixture_server);
    return 0;
}
