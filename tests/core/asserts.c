/* SPDX-License-Identifier: MIT */
/* The library's assertions stop a store or a core that breaks a rule. Each case runs in a child, which must abort. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include <holdfast/store.h>

#include "base/time/clock.h"
#include "core/grants/accessors.h"
#include "core/grants/held_grant.h"

enum fault { NONE, DONE_TWICE, NEVER_DONE, POSTS_UNDER_THE_MUTEX, COUNTS_FROM_THE_REPLY };

static enum fault fault;

static int store_open(hf_store *store, const hf_url *url, hf_error *err)
{
    (void)store, (void)url, (void)err;
    return HF_OK;
}

static void store_close(hf_store *store)
{
    (void)store;
}

/* Grants and renews everything. */
static void store_begin(hf_store *store, hf_request *request)
{
    (void)store;
    request->status = HF_OK;
    if (request->claim != NULL)
        request->verdict = (hf_verdict){.answer = HF_GRANTED, .lease_ms = request->claim->lease_ms, .found = true};
    for (size_t i = 0; request->verb == HF_VERB_RENEW && i < request->renew.count; i++)
        request->renew.renewals[i].answer = HF_RENEWAL_RENEWED;
    if (fault != NEVER_DONE)
        request->done(request);
    if (fault == DONE_TWICE)
        request->done(request);
}

static int64_t store_clock_us(hf_store *store)
{
    if (fault == POSTS_UNDER_THE_MUTEX)
        store->env->post(store->env->core, NULL, 0);
    return 0;
}

static const hf_store_ops ops = {.abi = HF_STORE_ABI,
                                 .scheme = "faulty",
                                 .size = sizeof(hf_store),
                                 .caps = HF_CAP_IN_CALL | HF_CAP_LATE,
                                 .open = store_open,
                                 .close = store_close,
                                 .begin = store_begin,
                                 .clock_us = store_clock_us};

static bool use_a_lock(void)
{
    hf_client *client;
    hf_lock   *lock;

    if (hf_store_register(&ops) != HF_OK || hf_open(&client, "faulty:", NULL, NULL) != HF_OK ||
        hf_mutex(&lock, client, "name", NULL, NULL) != HF_OK)
        return false;
    if (hf_acquire(lock, HF_NOWAIT, NULL, NULL) != HF_OK)
        return false;
    if (fault == COUNTS_FROM_THE_REPLY)
        hf__held_grant_deadline(hf__caller_grant(lock), 1000, hf__now_us() + 1);
    return hf_renew(lock, 3600000, NULL) == HF_OK && hf_release(lock, NULL) == HF_OK;
}

/* Returns the child's wait status, and what it printed. */
static int run_child(enum fault with, char *text, size_t size)
{
    int     fds[2], status;
    pid_t   child;
    ssize_t len;

    assert_int_equal(pipe(fds), 0);
    assert_true((child = fork()) >= 0);
    if (child == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        signal(SIGABRT, SIG_DFL);
        dup2(fds[1], STDERR_FILENO);
        fault = with;
        _exit(use_a_lock() ? 0 : 1);
    }
    close(fds[1]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true((len = read(fds[0], text, size - 1)) >= 0);
    text[len] = '\0';
    close(fds[0]);
    return status;
}

static void assert_aborts(enum fault with, const char *rule)
{
    char text[1024];
    int  status = run_child(with, text, sizeof text);

    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    if (strstr(text, rule) == NULL)
        fail_msg("expected \"%s\" in: %s", rule, text);
}

static void a_correct_store_passes(void **state)
{
    char text[1024];

    (void)state;
    assert_int_equal(run_child(NONE, text, sizeof text), 0);
    assert_string_equal(text, "");
}

static void done_is_called_exactly_once(void **state)
{
    (void)state;
    assert_aborts(DONE_TWICE, "calls done() once");
    assert_aborts(NEVER_DONE, "calls done() inside begin()");
}

static void a_post_under_the_mutex_aborts_and_does_not_hang(void **state)
{
    (void)state;
    assert_aborts(POSTS_UNDER_THE_MUTEX, "one client's mutex at a time");
}

static void a_deadline_from_after_the_send_aborts(void **state)
{
    (void)state;
    assert_aborts(COUNTS_FROM_THE_REPLY, "a local deadline counts from before a send");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_correct_store_passes),
        cmocka_unit_test(done_is_called_exactly_once),
        cmocka_unit_test(a_post_under_the_mutex_aborts_and_does_not_hang),
        cmocka_unit_test(a_deadline_from_after_the_send_aborts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
