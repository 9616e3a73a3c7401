/* SPDX-License-Identifier: MIT */
/*
 * The fixture for tests of the multiplexer: a server, a client, and ECHO commands that record how they were
 * completed. Failures are reported through cmocka.
 */
#ifndef HF_TESTS_REDIS_UNIT_FIXTURE_H
#define HF_TESTS_REDIS_UNIT_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/id.h"
#include "base/time/clock.h"
#include "lib/proxy.h"
#include "lib/redis_server.h"
#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/protocol/resp.h"

#define TIMEOUT_MS 400
#define PATIENCE_MS 20000 /* the machine may be busy */

extern redis_server *fixture_server;
extern int64_t       fixture_timeout_ms; /* the server timeout of the next client only; default PATIENCE_MS */

typedef struct fixture {
    hf_store_env     env;
    hf_url           url;
    hf__redis_config config;
    hf__endpoint     endpoint;
    hf__event_loop  *loop;
    hf__multiplexer *mux;
    hf_error         err;
} fixture;

/* Call fixture_close() afterwards, whatever this returns. */
int  fixture_try_open(fixture *f, const char *url);
void fixture_open(fixture *f, const char *url);
void fixture_open_proxy(fixture *f, proxy *p);
void fixture_close(fixture *f);

redisReply *fixture_call(fixture *f, int64_t ms, const char *command, const char *argument);
bool        fixture_echo(fixture *f, int64_t ms); /* false if there is no reply; a wrong reply fails the test */
void        fixture_await_echo(fixture *f);       /* repeats ECHO until the server replies */

/* An ECHO command with a random argument, and its outcome. */
typedef struct echo {
    hf__command command;
    char       *text;
    char        expected[HF_ID_HEX];
    atomic_bool finished;
    bool        answered, wrong;
    char        reason[400];
    int         calls;
} echo;

void echo_prepare(echo *e, int64_t ms);
void echo_await(const echo *e);

int fixture_start_server(void **state);
int fixture_end_server(void **state);

/* Returns a command in RESP. The caller frees it. */
char *format_command(size_t *len, const char *command, const char *argument);

/* Returns a local port that refuses connections. */
int fixture_dead_port(void);

#endif
