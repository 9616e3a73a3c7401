/* SPDX-License-Identifier: MIT */
/* Requests and watches on a real API server. Usage: test_kubernetes-client URL */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "base/url/url.h"
#include "stores/kubernetes/client/client.h"

#define PATIENCE_MS 30000
#define THREADS 12
#define FDS 256

static const char      *store_url;
static hf__kube_client *client;
static hf_error         err;

static int64_t soon(void)
{
    return hf__after_ms(hf__now_us(), PATIENCE_MS);
}

static void open_at(const char *text)
{
    hf_url url;

    assert_int_equal(hf__url_parse(&url, text, &err), HF_OK);
    if (hf__kube_client_open(&client, &url, NULL, &err) != HF_OK)
        fail_msg("%s", err.text);
    hf__url_finish(&url);
}

static int open_client(void **state)
{
    (void)state;
    open_at(store_url);
    return 0;
}

static int close_client(void **state)
{
    (void)state;
    hf__kube_client_close(client);
    return 0;
}

/* Returns the HTTP status, or a failure. */
static int send_request(const char *method, const char *name)
{
    bool             is_post = strcmp(method, "POST") == 0;
    json_t          *body = is_post ? json_pack("{s{ss}}", "metadata", "name", name) : NULL;
    hf__kube_request request = {method, is_post ? NULL : name, .body = body, .deadline_us = soon()};
    hf__kube_reply   reply;
    hf_error         own;
    int              status = hf__kube_call(client, &request, &reply, &own);

    if (status != HF_OK)
        print_message("%s\n", own.text);
    json_decref(body);
    json_decref(reply.body);
    return status == HF_OK ? reply.code : status;
}

static void expect_event(hf__kube_watch *watch, const char *type)
{
    json_t *event;

    assert_int_equal(hf__kube_watch_next(watch, soon(), &event, &err), HF_OK);
    assert_non_null(event);
    assert_string_equal(json_string_value(json_object_get(event, "type")), type);
    json_decref(event);
}

static void a_reply_has_a_code_a_body_and_a_date(void **state)
{
    hf__kube_reply reply;
    int64_t        before_us = hf__now_us(), before_s = hf__wall_us() / HF_US_PER_S;

    (void)state;
    assert_int_equal(hf__kube_call(client, &(hf__kube_request){"GET", "none", .deadline_us = soon()}, &reply, &err),
                     HF_OK);
    assert_int_equal(reply.code, 404);
    assert_non_null(strstr(err.text, "not found"));
    assert_string_equal(json_string_value(json_object_get(reply.body, "reason")), "NotFound");
    assert_in_range(reply.date_s, before_s, hf__wall_us() / HF_US_PER_S);
    assert_in_range(reply.sent_us, before_us, reply.received_us);
    json_decref(reply.body);
    assert_int_equal(send_request("POST", "one"), 201);
    assert_int_equal(send_request("POST", "one"), 409);
    assert_int_equal(send_request("GET", "one"), 200);
    assert_int_equal(send_request("POST", "No_name"), 422);
    assert_int_equal(send_request("DELETE", "one"), 200);
}

static void a_request_past_its_deadline_is_not_sent(void **state)
{
    hf__kube_reply reply;

    (void)state;
    assert_int_equal(send_request("POST", "kept"), 201);
    assert_int_equal(hf__kube_call(client, &(hf__kube_request){"DELETE", "kept", .deadline_us = 1}, &reply, &err),
                     HF_EUNREACHABLE);
    assert_int_equal(send_request("GET", "kept"), 200);
}

static void *create_raced(void *code)
{
    *(int *)code = send_request("POST", "raced");
    return NULL;
}

static void threads_share_a_client(void **state)
{
    pthread_t threads[THREADS];
    int       codes[THREADS], sum = 0;

    (void)state;
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, create_raced, &codes[i]), 0);
    for (int i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
        sum += codes[i];
    }
    assert_int_equal(sum, 201 + (THREADS - 1) * 409);
}

static void *stop_later(void *stopped)
{
    usleep(50000);
    hf__kube_client_stop(stopped);
    return NULL;
}

static void a_watch_streams_until_its_client_stops(void **state)
{
    hf__kube_watch *watch = hf__kube_watch_new(client, "fieldSelector=metadata.name%3Dseen");
    json_t         *event;
    pthread_t       thread;

    (void)state;
    assert_int_equal(send_request("POST", "seen"), 201);
    expect_event(watch, "ADDED");
    assert_int_equal(hf__kube_watch_next(watch, hf__after_ms(hf__now_us(), 20), &event, &err), HF_OK);
    assert_null(event);
    assert_int_equal(send_request("DELETE", "seen"), 200);
    expect_event(watch, "DELETED");
    assert_int_equal(pthread_create(&thread, NULL, stop_later, client), 0);
    assert_int_equal(hf__kube_watch_next(watch, soon(), &event, &err), HF_EUNREACHABLE);
    assert_non_null(strstr(err.text, "the client was closed"));
    pthread_join(thread, NULL);
    hf__kube_watch_free(watch);
}

/* The first run of its plugin prints a wrong token, and each later run hangs. */
static void reopen_with_a_plugin(void)
{
    const char *script = "[ ! -e ran ] || exec sleep 600; touch ran; echo '{\"kind\":\"ExecCredential\","
                         "\"apiVersion\":\"client.authentication.k8s.io/v1\",\"status\":{\"token\":\"wrong\"}}'";
    json_t     *config =
        json_pack("{ss s[{ss s{ss ss}}] s[{ss s{ss sb}}] s[{ss s{s{ss ss s[ss]}}}]}", "current-context", "a",
                  "contexts", "name", "a", "context", "cluster", "a", "user", "a", "clusters", "name", "a", "cluster",
                  "server", hf__kube_server(client), "insecure-skip-tls-verify", true, "users", "name", "a", "user",
                  "exec", "apiVersion", "client.authentication.k8s.io/v1", "command", "sh", "args", "-c", script);

    unlink("ran");
    assert_int_equal(json_dump_file(config, "kubeconfig", 0), 0);
    json_decref(config);
    hf__kube_client_close(client);
    open_at("kubernetes:?kubeconfig=kubeconfig");
}

/* A watch gives its login 10 s. */
static void a_stop_ends_the_login_of_a_watch(void **state)
{
    hf__kube_watch *watch;
    json_t         *event;
    pthread_t       thread;
    int64_t         began_us;

    (void)state;
    reopen_with_a_plugin();
    watch = hf__kube_watch_new(client, "");
    assert_int_equal(hf__kube_watch_next(watch, soon(), &event, &err), HF_EREFUSED);
    hf__kube_watch_free(watch);
    watch = hf__kube_watch_new(client, "");
    began_us = hf__now_us();
    assert_int_equal(pthread_create(&thread, NULL, stop_later, client), 0);
    assert_int_equal(hf__kube_watch_next(watch, soon(), &event, &err), HF_EUNREACHABLE);
    assert_true(hf__now_us() < hf__after_ms(began_us, 9000));
    pthread_join(thread, NULL);
    hf__kube_watch_free(watch);
}

static void an_old_version_is_an_error_event(void **state)
{
    hf__kube_watch *watch = hf__kube_watch_new(client, "resourceVersion=1");
    json_t         *event;

    (void)state;
    expect_event(watch, "ERROR");
    assert_int_equal(hf__kube_watch_next(watch, soon(), &event, &err), HF_EUNREACHABLE);
    hf__kube_watch_free(watch);
}

static void a_stopped_client_fails_each_call(void **state)
{
    hf__kube_watch *watch = hf__kube_watch_new(client, "");
    json_t         *event;

    (void)state;
    hf__kube_client_stop(client);
    assert_int_equal(send_request("GET", "none"), HF_EUNREACHABLE);
    assert_int_equal(hf__kube_watch_next(watch, soon(), &event, &err), HF_EUNREACHABLE);
    hf__kube_watch_free(watch);
}

static int count_inheritable(void)
{
    int count = 0;

    for (int fd = 0; fd < FDS; fd++)
        count += fcntl(fd, F_GETFD) == 0;
    return count;
}

static void each_descriptor_closes_on_exec(void **state)
{
    int before = count_inheritable();

    (void)state;
    assert_int_equal(send_request("GET", "none"), 404);
    assert_int_equal(count_inheritable(), before);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, open_client, close_client)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        CASE(a_reply_has_a_code_a_body_and_a_date),
        CASE(a_request_past_its_deadline_is_not_sent),
        CASE(threads_share_a_client),
        CASE(a_watch_streams_until_its_client_stops),
        CASE(a_stop_ends_the_login_of_a_watch),
        CASE(an_old_version_is_an_error_event),
        CASE(a_stopped_client_fails_each_call),
        CASE(each_descriptor_closes_on_exec),
    };

    if (argc != 2)
        return 2;
    store_url = argv[1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
