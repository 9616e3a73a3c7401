/* SPDX-License-Identifier: MIT */
/*
 * Failing allocations. Without arguments the program tests the stores that need no server. With the arguments URL
 * STRIDE it tests a store with a server, and fails only Holdfast's own allocations, not those of the client library.
 */
#include "lib/out_of_memory.h"

#include <stdlib.h>

#include "lib/apitest.h"
#include "lib/failing_malloc.h"

static char **server_args;

static void one_allocation_fails_on_memory(void **state)
{
    (void)state;
    oom_sweep("memory:", &(struct oom_options){.row = 1, .stride = 1});
}

static void one_allocation_fails_on_sqlite(void **state)
{
    (void)state;
    oom_sweep("sqlite:", &(struct oom_options){.row = 1, .stride = 1});
}

static void several_allocations_fail_on_memory(void **state)
{
    (void)state;
    oom_sweep("memory:", &(struct oom_options){.row = 8, .stride = 1});
}

static void several_allocations_fail_on_sqlite(void **state)
{
    (void)state;
    oom_sweep("sqlite:", &(struct oom_options){.row = 8, .stride = 7});
}

/* Repeats a call that has run out of memory. Only one allocation fails, so the second call must succeed. */
#define RETRIED(call) ((status = (call)) == HF_EEXHAUSTED ? (call) : status)

static void do_once_through_a_token(hf_client *client)
{
    hf_lock *lock, *attached;
    char     token[HF_TOKEN_SIZE];
    int      status;

    assert_status(HF_OK, RETRIED(hf_once(&lock, client, "n", FOR_A_DAY(.request = "r"), NULL, NULL)));
    assert_status(HF_OK, RETRIED(hf_acquire(lock, HF_NOWAIT, NULL, NULL)));
    assert_status(HF_OK, RETRIED(hf_detach(lock, 0, token, NULL)));
    assert_status(HF_OK, RETRIED(hf_attach(&attached, client, token, NULL, NULL)));
    status = RETRIED(hf_complete(attached, "result", 6, NULL));
    assert_true(status == HF_OK || status == HF_EUNREACHABLE);
    hf_free(attached);
    assert_status(HF_DONE, RETRIED(hf_acquire(lock, 20000, NULL, NULL)));
    assert_int_equal(hf_result(lock, NULL, 0), 6);
    hf_free(lock);
}

/* Returns false if there is no n-th allocation. */
static bool fail_in_once(long n)
{
    hf_client *client;
    bool       reached;

    assert_status(HF_OK, hf_open(&client, "memory:", NULL, NULL));
    blocks_fail(n, 1, true);
    do_once_through_a_token(client);
    reached = blocks_stop_failing();
    assert_status(HF_OK, hf_break(client, "n", NULL, NULL, NULL));
    assert_status(HF_OK, forget_mark(client, "n", NULL));
    must_close(client);
    return reached;
}

static void one_allocation_fails_in_once_and_tokens(void **state)
{
    (void)state;
    long n = 1, before;

    fail_in_once(n); /* libraries keep some allocations after their first use */
    before = blocks_count();
    while (fail_in_once(n))
        n++;
    assert_true(n > 10);
    assert_int_equal(blocks_count(), before);
}

static void one_allocation_fails_on_a_server(void **state)
{
    (void)state;
    oom_sweep(server_args[1], &(struct oom_options){.row = 1, .stride = atol(server_args[2]), .ours = true});
}

int main(int argc, char **argv)
{
    const struct CMUnitTest on_server[] = {
        cmocka_unit_test(one_allocation_fails_on_a_server),
    };
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_allocation_fails_on_memory),          cmocka_unit_test(one_allocation_fails_on_sqlite),
        cmocka_unit_test(one_allocation_fails_in_once_and_tokens), cmocka_unit_test(several_allocations_fail_on_memory),
        cmocka_unit_test(several_allocations_fail_on_sqlite),
    };
    server_args = argv;
    if (argc > 2)
        return cmocka_run_group_tests_name("out of memory", on_server, NULL, NULL);
    return cmocka_run_group_tests_name("out of memory", tests, NULL, NULL);
}
