/* SPDX-License-Identifier: MIT */
/*
 * Runs the conformance suite on a private ZooKeeper server.
 *
 * Usage: test_conformance-zookeeper [URL-PARAMETERS]
 */
#include <stdio.h>
#include <unistd.h>

#include "lib/zkserver.h"
#include "stores/conformance/suite.h"

extern const hf_store_ops hf__zookeeper_ops;

int main(int argc, char **argv)
{
    suite_spec spec = {.store = "zookeeper", .ops = &hf__zookeeper_ops, .clients_end_leases = true};
    zk_server  server;
    char       here[3000], dir[3100], url[200];
    int        failed;

    if (getcwd(here, sizeof here) == NULL)
        return 2;
    snprintf(dir, sizeof dir, "%s/server", here);
    if (!zk_server_start(&server, dir, 0))
        return 2;
    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/conformance?session=120s&%s", server.port,
             argc > 1 ? argv[1] : "layout=curator");
    spec.url = url;
    failed = suite_run(&spec);
    zk_server_stop(&server);
    return failed;
}
