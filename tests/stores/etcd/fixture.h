/* SPDX-License-Identifier: MIT */
/* Helpers of the etcd tests. */
#ifndef HF_TESTS_ETCD_FIXTURE_H
#define HF_TESTS_ETCD_FIXTURE_H

#include "lib/apitest.h"
#include "lib/etcd_server.h"
#include "stores/etcd/net/grpc.h"
#include "stores/etcd/protocol/txn.h"

#define WAIT_MS 30000 /* the limit for an event that must happen */
#define HOUR_MS 3600000

/* With this session and lease, a waiter that is not notified sleeps beyond WAIT_MS, and no renewal is sent. */
#define QUIET "?session=900s"

#define WAIT_UNTIL(condition)                                                                                          \
    do {                                                                                                               \
        for (int64_t limit_ms = now_ms() + WAIT_MS; !(condition); sleep_ms(20))                                        \
            if (now_ms() > limit_ms)                                                                                   \
                fail_msg("timed out waiting for %s", #condition);                                                      \
    } while (0)

/* A case that gets its clients and handles from the functions below, which frees them afterwards. */
#define CASE(function) cmocka_unit_test_teardown(function, close_all)
int close_all(void **state);

/* Opens a client whose default lease is an hour. */
hf_client *open_url(int64_t timeout_ms, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Registers a handle for close_all(). */
hf_lock *owned(hf_lock *lock);

/* A mutex that any thread may release; held_mutex() also acquires it. */
hf_lock *mutex_of(hf_client *client, const char *name);
hf_lock *held_mutex(hf_client *client, const char *name);

/* Starts a thread that waits for the mutex, and returns when its claim is queued at `place`. */
void start_waiter(acquirer *waiter, hf_client *client, const char *name, int place);
void assert_enters(acquirer *waiter);

/* Asserts the status of hf_open(), and a part of its message. A TLS alert and a reset may arrive in either order. */
#define ANY_FAILURE HF_OK
void assert_open_fails(int status, const char *text, const char *format, ...) __attribute__((format(printf, 3, 4)));
void assert_contains(const char *text, const char *part);

/* The findings of hf_check(), as lines of "severity topic: text". Valid until the next call. */
const char *findings_of(hf_client *client);

/* One call on a new connection, without the store's precautions. It frees the request. The reply is valid until the
 * next call, and is empty after a failure. */
hf__bytes raw_call(const etcd_server *server, const char *method, hf__buffer *request, int64_t timeout_ms);

/* The first half of raw_call(). The caller ends the stream. */
void raw_send(hf__grpc_stream *stream, const etcd_server *server, const char *method, hf__buffer *request);

/* The lease of the first key with this prefix. */
int64_t lease_below(const etcd_server *server, const char *prefix);

#endif
