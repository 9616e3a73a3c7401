/* SPDX-License-Identifier: MIT */
/* Shared by the Redis and Redlock tests. See helpers.h. */
#include "helpers.h"

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define ACL_WORDS_MAX 100

const char *const kind_names[KIND_COUNT] = {"mutex", "fair mutex", "writer", "reader", "semaphore"};

/* ---- clients and locks ---- */

hf_client *must_connect(const char *url, int64_t timeout_ms, int64_t watchdog_ms)
{
    hf_client *client;
    hf_error   err;
    int        status =
        hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = timeout_ms, .watchdog_ms = watchdog_ms), &err);

    assert_status_err(HF_OK, status, &err);
    return client;
}

void must_not_connect(const char *url, int status, const char *text)
{
    hf_client *client;
    hf_error   err;

    assert_status_err(status, hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = TIMEOUT_MS), &err), &err);
    if (strstr(err.text, text) == NULL)
        fail_msg("%s: '%s' does not contain '%s'", url, err.text, text);
}

void must_be_renewed(hf_lock *lock)
{
    int64_t previous_ms, left_ms = hf_left(lock);

    do {
        previous_ms = left_ms;
        sleep_ms(5);
        left_ms = hf_left(lock);
        assert_true(left_ms > 0);
    } while (left_ms <= previous_ms);
}

void must_be_lost(hf_lock *lock)
{
    assert_soon(hf_left(lock) == 0);
    sleep_ms(5); /* hf_left() rounds the last millisecond down */
}

static hf_lock *new_lock(hf_client *client, int kind, const char *name, int64_t lease_ms, int owner)
{
    const hf_options *options = HF_OPTIONS(.lease_ms = lease_ms, .fair = kind == KIND_FAIR, .owner = owner);

    switch (kind) {
    case KIND_WRITER:
        return must_writer(client, name, options);
    case KIND_READER:
        return must_reader(client, name, options);
    case KIND_SEMAPHORE:
        return must_semaphore(client, name, 1, options);
    default:
        return must_mutex(client, name, options);
    }
}

hf_lock *lock_of_kind(hf_client *client, int kind, const char *name, int64_t lease_ms)
{
    return new_lock(client, kind, name, lease_ms, HF_OWNER_THREAD);
}

hf_lock *handle_owned_lock(hf_client *client, int kind, const char *name, int64_t lease_ms)
{
    return new_lock(client, kind, name, lease_ms, HF_OWNER_HANDLE);
}

int conflicting(int kind)
{
    return kind == KIND_READER ? KIND_WRITER : kind;
}

void all_kinds_open(all_kinds *all, const char *url, int64_t watchdog_ms)
{
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        all->clients[kind] = must_connect(url, TIMEOUT_MS, watchdog_ms);
        all->locks[kind] = handle_owned_lock(all->clients[kind], kind, kind_names[kind], 0);
    }
}

void all_kinds_close(all_kinds *all)
{
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_free(all->locks[kind]);
        must_close(all->clients[kind]);
    }
}

void all_kinds_acquire(all_kinds *all, int64_t wait_ms, int expected)
{
    for (int kind = 0; kind < KIND_COUNT; kind++)
        acquirer_start(&all->acquirers[kind], all->locks[kind], wait_ms, -1);
    for (int kind = 0; kind < KIND_COUNT; kind++)
        acquirer_join(&all->acquirers[kind]);
    for (int kind = 0; kind < KIND_COUNT; kind++)
        assert_status_err(expected, all->acquirers[kind].status, &all->acquirers[kind].err);
}

void all_kinds_release(all_kinds *all)
{
    for (int kind = 0; kind < KIND_COUNT; kind++)
        must_release(all->locks[kind]);
}

/* ---- servers ---- */

int64_t scripts_run(redis_server *server)
{
    return redis_calls(server, "evalsha") + redis_calls(server, "eval");
}

static void read_until(FILE *page, const char *start, char *line, int size)
{
    while (fgets(line, size, page))
        if (strncmp(line, start, strlen(start)) == 0)
            return;
    fail_msg("the page has no line that begins with %s", start);
}

void run_documented_acl(redis_server *server, const char *page_path, const char *heading)
{
    char        line[2000] = "";
    const char *words[ACL_WORDS_MAX];
    size_t      lens[ACL_WORDS_MAX];
    int         count = 0;
    FILE       *page = fopen(page_path, "r");

    assert_non_null(page);
    read_until(page, heading, line, sizeof(line));
    read_until(page, "ACL SETUSER", line, sizeof(line));
    fclose(page);
    for (char *word = strtok(line, " \n"); word && count < ACL_WORDS_MAX; word = strtok(NULL, " \n"), count++) {
        words[count] = word;
        lens[count] = strlen(word);
    }
    redisReply *reply = redis_query_argv(server, count, words, lens);
    assert_non_null(reply);
    assert_string_equal(reply->str, "OK");
    freeReplyObject(reply);
    redis_do(server, "ACL LOG RESET");
}

int closed_port(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t          len = sizeof(address);
    int                fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&address, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &len), 0);
    return ntohs(address.sin_port);
}
