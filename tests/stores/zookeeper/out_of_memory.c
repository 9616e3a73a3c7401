/* SPDX-License-Identifier: MIT */
/*
 * Failing allocations in a ZooKeeper client.
 *
 * Usage: test_faults-zookeeper-out-of-memory [STRIDE]
 */
#include "lib/out_of_memory.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/apitest.h"
#include "lib/failing_malloc.h"
#include "lib/zkserver.h"

static char url[100];
static long stride = 1;

static void any_single_allocation_may_fail(void **state)
{
    (void)state;
    oom_sweep(url, &(struct oom_options){.row = 1, .stride = stride});
}

static bool any_mark(const hf_mark *mark, void *arg)
{
    (void)mark;
    (void)arg;
    return true;
}

/* Returns false if the name was granted again after its completion. */
static bool use_once(hf_client *client, const char *name)
{
    hf_lock *lock;
    bool     twice;

    if (hf_once(&lock, client, name, FOR_A_DAY(.tries = 2), NULL, NULL) != HF_OK)
        return true;
    twice = hf_acquire(lock, HF_NOWAIT, NULL, NULL) == HF_OK && hf_complete(lock, "result", 6, NULL) == HF_OK &&
            hf_acquire(lock, HF_NOWAIT, NULL, NULL) == HF_OK;
    hf_free(lock);
    hf_list_marks(client, name, any_mark, NULL, NULL);
    hf_break(client, name, NULL, NULL, NULL);
    return !twice;
}

static void a_failed_allocation_does_not_hide_a_mark(void **state)
{
    (void)state;
    hf_client *client;
    char       name[32];
    long       n = 1;

    assert_status(HF_OK, hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 20000), NULL));
    do {
        snprintf(name, sizeof name, "once-%ld", n);
        blocks_fail(n++, 1, true);
        assert_true(use_once(client, name));
    } while (blocks_stop_failing());
    assert_true(n > 20);
    assert_status(HF_OK, hf_close(client, 20000));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_single_allocation_may_fail),
        cmocka_unit_test(a_failed_allocation_does_not_hide_a_mark),
    };
    static zk_server server;
    int              failed;

    if (argc > 1)
        stride = strtol(argv[1], NULL, 10);
    if (!zk_server_start(&server, "server", 0))
        return 2;
    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/shortage", server.port);
    failed = cmocka_run_group_tests_name("shortage", tests, NULL, NULL);
    zk_server_stop(&server);
    return failed;
}
