/* SPDX-License-Identifier: MIT */
/* The store contract on MySQL or MariaDB. The argument is the server's URL. */
#include <stdio.h>

#include "internals.h"
#include "stores/conformance/suite.h"

extern const hf_store_ops hf__mysql_ops;

int main(int argc, char **argv)
{
    suite_spec spec = {"mysql", &hf__mysql_ops, argc > 1 ? argv[1] : ""};

    if (argc < 2) {
        fprintf(stderr, "usage: test_conformance-mysql URL\n");
        return 2;
    }
    return db_internals_run(spec.ops, spec.url) + suite_run(&spec);
}
