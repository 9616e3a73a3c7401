/* SPDX-License-Identifier: MIT */
/*
 * Failing allocations. Without arguments the program tests the stores that need no server. With the arguments URL
 * STRIDE it tests a store with a server, and fails only Holdfast's own allocations, not those of the client library.
 */
#include "lib/out_of_memory.h"

#include <stdlib.h>

#include "lib/apitest.h"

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
        cmocka_unit_test(one_allocation_fails_on_memory),
        cmocka_unit_test(one_allocation_fails_on_sqlite),
        cmocka_unit_test(several_allocations_fail_on_memory),
        cmocka_unit_test(several_allocations_fail_on_sqlite),
    };
    server_args = argv;
    if (argc > 2)
        return cmocka_run_group_tests_name("out of memory", on_server, NULL, NULL);
    return cmocka_run_group_tests_name("out of memory", tests, NULL, NULL);
}
