/* SPDX-License-Identifier: MIT */
/* See fixture.h. */
#include "fixture.h"

#include <stdio.h>

#define TEXT_SIZE 8192

static hf_client *clients[16];
static hf_lock   *locks[1024];
static size_t     client_count, lock_count;

int close_all(void **state)
{
    (void)state;
    while (client_count > 0)
        hf_close(clients[--client_count], 100);
    while (lock_count > 0)
        hf_free(locks[--lock_count]);
    return 0;
}

hf_client *open_url(int64_t timeout_ms, const char *format, ...)
{
    const hf_client_options *options = HF_CLIENT_OPTIONS(.watchdog_ms = HOUR_MS, .server_timeout_ms = timeout_ms);
    char                     url[TEXT_SIZE];
    hf_error                 err;
    va_list                  args;
    int                      status;

    va_start(args, format);
    vsnprintf(url, sizeof url, format, args);
    va_end(args);
    assert_true(client_count < sizeof clients / sizeof clients[0]);
    WAIT_UNTIL((status = hf_open(&clients[client_count], url, options, &err)) != HF_EUNREACHABLE);
    assert_status_err(HF_OK, status, &err);
    return clients[client_count++];
}

hf_lock *owned(hf_lock *lock)
{
    assert_true(lock_count < sizeof locks / sizeof locks[0]);
    return locks[lock_count++] = lock;
}

hf_lock *mutex_of(hf_client *client, const char *name)
{
    return owned(must_mutex(client, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE)));
}

hf_lock *held_mutex(hf_client *client, const char *name)
{
    hf_lock *lock = mutex_of(client, name);

    must_acquire(lock, WAIT_MS);
    return lock;
}

void start_waiter(acquirer *waiter, hf_client *client, const char *name, int place)
{
    acquirer_start(waiter, mutex_of(client, name), 2 * WAIT_MS, 0);
    WAIT_UNTIL(must_list(client, name)->waiting == place);
}

void assert_enters(acquirer *waiter)
{
    acquirer_join(waiter);
    assert_status_err(HF_OK, waiter->status, &waiter->err);
}

void assert_contains(const char *text, const char *part)
{
    if (text == NULL || strstr(text, part) == NULL)
        fail_msg("\"%s\" is not in: %s", part, text != NULL ? text : "(nothing)");
}

void assert_open_fails(int status, const char *text, const char *format, ...)
{
    char       url[TEXT_SIZE];
    hf_client *client;
    hf_error   err = {0};
    va_list    args;

    va_start(args, format);
    vsnprintf(url, sizeof url, format, args);
    va_end(args);
    assert_true(hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = WAIT_MS), &err) < 0);
    if (status != ANY_FAILURE)
        assert_status_err(status, err.status, &err);
    assert_contains(err.text, text);
}

static bool add_finding(const hf_finding *finding, void *text)
{
    static const char *const severities[] = {"fine", "notable", "danger"};
    size_t                   used = strlen(text);

    snprintf((char *)text + used, TEXT_SIZE - used, "%s %s: %s\n", severities[finding->severity], finding->topic,
             finding->text);
    return true;
}

const char *findings_of(hf_client *client)
{
    static char text[TEXT_SIZE];
    hf_error    err;

    text[0] = '\0';
    assert_status_err(HF_OK, hf_check(client, add_finding, text, &err), &err);
    return text;
}

void raw_send(hf__grpc_stream *stream, const etcd_server *server, const char *method, hf__buffer *request)
{
    char          name[] = "127.0.0.1", port[12], path[80];
    hf__dial_plan plan = {.tls = &(hf__tls_config){},
                          .hosts = &(hf__host_port){name, port},
                          .count = 1,
                          .deadline_us = now_us() + WAIT_MS * 1000};
    hf__grpc     *grpc;
    hf_error      err;

    snprintf(port, sizeof port, "%d", server->port);
    snprintf(path, sizeof path, "/etcdserverpb.%s", method);
    assert_status_err(HF_OK, hf__grpc_open(&grpc, &plan, -1, &err), &err);
    hf__grpc_start(stream, grpc, path, NULL, true);
    hf__grpc_send(stream, request);
    hf__grpc_unref(grpc);
    hf__buffer_finish(request);
}

hf__bytes raw_call(const etcd_server *server, const char *method, hf__buffer *request, int64_t timeout_ms)
{
    static hf__buffer reply;
    hf__grpc_stream   stream;

    raw_send(&stream, server, method, request);
    int code = hf__grpc_receive(&stream, &reply, now_us() + timeout_ms * 1000);
    hf__grpc_end(&stream);
    return (hf__bytes){reply.bytes, code == HF__GRPC_OK ? reply.len : 0};
}

int64_t lease_below(const etcd_server *server, const char *prefix)
{
    hf__bytes reply = {NULL, 0};

    for (int64_t until_ms = now_ms() + WAIT_MS; reply.len == 0 && now_ms() < until_ms; sleep_ms(20)) {
        hf__buffer txn = {0};
        hf__etcd_get_range(&txn, HF__THEN, &(hf__etcd_range){.prefix = prefix});
        reply = raw_call(server, "KV/Txn", &txn, WAIT_MS);
    }
    assert_true(reply.len > 0);
    return hf__etcd_next_get(&reply).lease;
}
