/* SPDX-License-Identifier: MIT */
/* The store contract on SQLite. */
#include "fixture.h"

int main(void)
{
    suite_spec spec = {"sqlite", &hf__sqlite_ops, "sqlite:conformance.db"};

    remove_database("conformance.db"); /* an earlier run may have left claims */
    return suite_run(&spec);
}
