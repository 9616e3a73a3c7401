/* SPDX-License-Identifier: MIT */
/* Runs the conformance suite on the etcd server whose URL is the argument. */
#include "stores/conformance/suite.h"

extern const hf_store_ops hf__etcd_ops;

int main(int argc, char **argv)
{
    suite_spec spec = {.store = "etcd", .ops = &hf__etcd_ops, .url = argv[1], .clients_end_leases = true};

    return argc == 2 ? suite_run(&spec) : 2;
}
