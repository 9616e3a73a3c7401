/* SPDX-License-Identifier: MIT */
/*
 * Contract 29 on the wire. Each message of a break or a forget is held back in turn, and reaches the server after its
 * sender has given up and a rival has done the work again. The argument is the URL of one server on 127.0.0.1.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/apitest.h"
#include "lib/proxy.h"

#define HOST "127.0.0.1:"
#define WAIT_MS 20000
#define TIMEOUT_MS 200 /* of the sender */
#define SETTLE_MS 100  /* for the server to act on the late message */

typedef void removal_fn(hf_client *client, hf_lock *once, const char *name);

static proxy *open_through_proxy(hf_client **client)
{
    const char *host = strstr(test_url, HOST);
    char        upstream[32], url[512], *rest;
    int64_t     until_ms = now_ms() + WAIT_MS;
    proxy      *p;

    snprintf(upstream, sizeof upstream, HOST "%ld", strtol(host + strlen(HOST), &rest, 10));
    p = proxy_start(upstream);
    snprintf(url, sizeof url, "%.*s" HOST "%d%s", (int)(host - test_url), test_url, proxy_port(p), rest);
    while (hf_open(client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = TIMEOUT_MS), NULL) != HF_OK)
        assert_true(now_ms() < until_ms);
    return p;
}

static hf_lock *must_once(hf_client *client, const char *name)
{
    hf_lock *once;

    assert_status(HF_OK, hf_once(&once, client, name, FOR_A_DAY(), NULL, NULL));
    return once;
}

static void work_anew(hf_client *client, hf_lock *once, const char *name)
{
    assert_status(HF_OK, hf_break(client, name, NULL, NULL, NULL));
    assert_status(HF_OK, hf_forget(once, WAIT_MS, NULL));
    must_acquire(once, WAIT_MS);
    assert_status(HF_OK, hf_complete(once, "", 0, NULL));
}

static bool count_mark(const hf_mark *mark, void *count)
{
    *(int *)count += mark->done;
    return true;
}

/* Returns false if the removal has no more than `passed` messages. */
static bool trial(hf_client *rival, removal_fn *removal, const char *name, int passed)
{
    hf_client *sender;
    proxy     *p = open_through_proxy(&sender);
    hf_lock   *work = must_once(rival, name), *mutex = must_mutex(rival, name, NULL), *once = must_once(sender, name);
    int        rule, held, marks = 0;

    work_anew(rival, work, name);
    rule = proxy_add(p, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .skip = passed});
    proxy_refuse(p, true); /* ZooKeeper would close the old connection for a new one */
    removal(sender, once, name);
    held = proxy_hits(p, rule);
    work_anew(rival, work, name);
    must_acquire(mutex, WAIT_MS);

    proxy_clear(p);
    proxy_refuse(p, false);
    proxy_release(p);
    sleep_ms(SETTLE_MS);
    assert_status(HF_OK, hf_list_marks(rival, name, count_mark, &marks, NULL));
    assert_int_equal(marks, 1);
    must_release(mutex);

    hf_free(once);
    hf_free(mutex);
    hf_free(work);
    hf_close(sender, 0);
    proxy_end(p);
    return held > 0;
}

static void delay_each_message(removal_fn *removal, const char *prefix)
{
    hf_client *rival = must_open_with(HF_CLIENT_OPTIONS(.server_timeout_ms = WAIT_MS));
    char       name[32];
    int        trials = 0;

    do
        snprintf(name, sizeof name, "%s-%d", prefix, trials);
    while (trial(rival, removal, name, trials++));
    assert_true(trials > 1);
    must_close(rival);
}

static void send_break(hf_client *client, hf_lock *once, const char *name)
{
    (void)once;
    hf_break(client, name, NULL, NULL, NULL);
}

static void send_forget(hf_client *client, hf_lock *once, const char *name)
{
    (void)client;
    (void)name;
    hf_forget(once, HF_NOWAIT, NULL);
}

static void a_late_break_spares_the_next_grant_and_mark(void **state)
{
    (void)state;
    delay_each_message(send_break, "break");
}

static void a_late_forget_spares_the_next_grant_and_mark(void **state)
{
    (void)state;
    delay_each_message(send_forget, "forget");
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_late_break_spares_the_next_grant_and_mark),
        cmocka_unit_test(a_late_forget_spares_the_next_grant_and_mark),
    };

    if (argc != 2 || strstr(argv[1], HOST) == NULL)
        return 2;
    test_url = argv[1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
