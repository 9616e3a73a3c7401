/* SPDX-License-Identifier: MIT */
/*
 * Failing allocations in a ZooKeeper client. Only Holdfast's own allocations fail, because libzookeeper does not
 * check the result of malloc().
 *
 * Usage: test_faults-zookeeper-out-of-memory [STRIDE]
 */
#include "lib/out_of_memory.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/apitest.h"
#include "lib/zkserver.h"

static char url[100];
static long stride = 1;

static void any_single_allocation_may_fail(void **state)
{
    (void)state;
    oom_sweep(url, &(struct oom_options){.row = 1, .stride = stride, .ours = true});
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_single_allocation_may_fail),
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
