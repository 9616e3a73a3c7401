/* SPDX-License-Identifier: MIT */
/* Failing allocations in the store and in libnghttp2. Usage: test_faults-etcd-out-of-memory URL STRIDE */
#include "lib/out_of_memory.h"

#include <stdlib.h>

#include "lib/apitest.h"

static void any_single_allocation_may_fail(void **state)
{
    char **argv = *state;

    oom_sweep(argv[1], &(struct oom_options){.row = 1, .stride = atol(argv[2])});
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test_prestate(any_single_allocation_may_fail, argv)};

    return argc == 3 ? cmocka_run_group_tests(tests, NULL, NULL) : 2;
}
