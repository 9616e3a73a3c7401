/* SPDX-License-Identifier: MIT */
/* How the client interprets errors and INFO, in the exact wording of several Redis and Valkey versions. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/redis/connection/errors.h"
#include "stores/redis/net/handshake.h"
#include "stores/redis/unit_fixture.h"

#define ACL_LINE "docs/stores/redis.md has the ACL line"

typedef struct error_case {
    const char *server;
    const char *text;
    int         status;
    const char *remedy; /* expected in the error message */
} error_case;

static const error_case errors[] = {
    {"Redis 6.2", "NOPERM this user has no permissions to run the 'evalsha' command or its subcommand", HF_EREFUSED,
     ACL_LINE},
    {"Redis 7.0", "ERR The user executing the script can't run this command or subcommand script: 0a1b, on x:1.",
     HF_EREFUSED, ACL_LINE},
    {"Redis 7.0", "ERR The user executing the script can't access at least one of the keys mentioned in the command",
     HF_EREFUSED, ACL_LINE},
    {"Redis 7.0", "ERR The user executing the script can't publish to the channel mentioned in the command",
     HF_EREFUSED, ACL_LINE},
    {"Redis 8.0", "NOPERM User u has no permissions to run the 'get' command", HF_EREFUSED, ACL_LINE},
    {"Redis 8.0", "ERR ACL failure in script: User u has no permissions to run the 'get' command script: 0a1b, on x:1.",
     HF_EREFUSED, ACL_LINE},
    {"Redis 8.0", "ERR ACL failure in script: No permissions to access a key script: 0a1b, on x:1.", HF_EREFUSED,
     ACL_LINE},
    {"Valkey 8.1", "ERR ACL failure in script: No permissions to access a channel script: 0a1b, on x:1.", HF_EREFUSED,
     ACL_LINE},
    {"a user's name", "NOPERM User LOADING has no permissions to run the 'get' command", HF_EREFUSED, ACL_LINE},
    {"Redis 7.0", "LOADING Redis is loading the dataset in memory", HF_EUNREACHABLE, "loading its data"},
    {"Redis 8.0", "OOM command not allowed when used memory > 'maxmemory'. script: 0a1b, on x:1.", HF_EEXHAUSTED,
     "make room"},
};

static void server_errors_get_a_status_and_a_remedy(void **state)
{
    hf_store_env     env = {.server_timeout_ms = TIMEOUT_MS, .program = "test"};
    hf__redis_config config = {.server_timeout_ms = TIMEOUT_MS};
    char             name[] = "127.0.0.1", port[] = "1";
    hf__host_port    host = {.name = name, .port = port};
    hf__endpoint     endpoint;
    hf__event_loop  *loop;
    hf__multiplexer *mux; /* never connected */
    hf_error         err;

    (void)state;
    assert_true(hf__endpoint_init(&endpoint, &host, 1));
    assert_int_equal(hf__event_loop_open(&loop, "hf-redis", &err), HF_OK);
    assert_int_equal(hf__multiplexer_new_lazy(&mux, &config, &endpoint, &env, loop, &err), HF_OK);
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        char      *text = strdup(errors[i].text);
        redisReply reply = {.type = REDIS_REPLY_ERROR, .str = text, .len = strlen(text)};

        if (hf__reply_error(mux, &reply, &err) != errors[i].status || strstr(err.text, errors[i].remedy) == NULL)
            fail_msg("%s: \"%s\" became %d: %s", errors[i].server, text, err.status, err.text);
        free(text);
    }
    hf__multiplexer_free(mux);
    hf__event_loop_close(loop);
    hf__endpoint_finish(&endpoint);
}

/* Runs a handshake that expects a server or a Sentinel against this INFO reply. */
static int handshake_with(bool wants_sentinel, const char *info_text, char *message, size_t size)
{
    char             client_name[] = "test";
    hf__redis_config config = {.is_sentinel = wants_sentinel, .client_name = client_name};
    hf__server_info  info;
    hf__handshake    handshake;
    hf_error         err = {.text = ""};
    size_t           len;
    char            *text = strdup(info_text), *commands = hf__handshake_begin(&handshake, &config, &info, &len);
    redisReply       ok = {.type = REDIS_REPLY_STATUS, .str = (char[]){"OK"}, .len = 2};
    redisReply       reply = {.type = REDIS_REPLY_STRING, .str = text, .len = strlen(text)};
    int              status;

    assert_non_null(commands);
    assert_int_equal(hf__handshake_on_reply(&handshake, &config, &ok, "there", &err), HF_OK); /* CLIENT SETNAME */
    status = hf__handshake_on_reply(&handshake, &config, &reply, "there", &err);
    snprintf(message, size, "%s", err.text);
    free(commands);
    free(text);
    return status;
}

static void a_sentinel_of_valkey_is_recognised_behind_a_url_for_a_server(void **state)
{
    static const char *const sentinels[] = {"redis_version:7.0.15\r\nredis_mode:sentinel\r\n",
                                            "redis_version:7.2.4\r\nserver_name:valkey\r\nserver_mode:sentinel\r\n"};
    static const char *const servers[] = {"redis_version:7.0.15\r\nredis_mode:standalone\r\n",
                                          "redis_version:7.2.4\r\nserver_name:valkey\r\nserver_mode:standalone\r\n"};
    char                     message[400];

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(handshake_with(false, servers[i], message, sizeof message), HF_OK);
        assert_int_equal(handshake_with(true, sentinels[i], message, sizeof message), HF_OK);
        assert_int_equal(handshake_with(false, sentinels[i], message, sizeof message), HF_EREFUSED);
        assert_non_null(strstr(message, "redis-sentinel://"));
        assert_int_equal(handshake_with(true, servers[i], message, sizeof message), HF_EREFUSED);
        assert_non_null(strstr(message, "not a Sentinel"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(server_errors_get_a_status_and_a_remedy),
        cmocka_unit_test(a_sentinel_of_valkey_is_recognised_behind_a_url_for_a_server),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
