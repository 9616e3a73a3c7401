/* SPDX-License-Identifier: MIT */
/* The contract, on the store of examples/store. */
#include <unistd.h>

#include "stores/conformance/suite.h"
#include "table_store.h"

int main(void)
{
    /* The working directory, by a path that needs no escapes in a URL. */
    suite_spec spec = {"example", &table_store_ops, "table:///proc/self/cwd/locks.table"};

    unlink("locks.table");
    return suite_run(&spec);
}
