/* SPDX-License-Identifier: MIT */
/* Runs the conformance suite in the Kubernetes namespace whose URL is the argument. */
#include "stores/conformance/suite.h"

extern const hf_store_ops hf__kubernetes_ops;

int main(int argc, char **argv)
{
    suite_spec spec = {.store = "kubernetes", .ops = &hf__kubernetes_ops, .url = argv[1], .clients_end_leases = true};

    return argc == 2 ? suite_run(&spec) : 2;
}
