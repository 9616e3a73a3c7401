/* SPDX-License-Identifier: MIT */
/* Starts an etcd server with its data in the working directory, and runs the benchmarks. */
#include <stdio.h>
#include <string.h>

#include "etcd.h"

int main(int argc, char **argv)
{
    bool          durable = argc > 1 && strcmp(argv[1], "--durable") == 0;
    const char   *go_peer = argv[1 + durable];
    char          url[100];
    bench_options options = {.url = url};
    etcd_server   server;

    if (argc > 2 + durable || (go_peer != NULL && go_peer[0] == '-')) {
        fputs("usage: [tests/stores/etcd/with-go] bench_etcd [--durable]\n", stderr);
        return 64;
    }
    if (!etcd_start(&server, ".", &(etcd_setup){.durable = durable}))
        return 1;
    snprintf(url, sizeof url, "etcd://%s?session=900", server.address);
    printf("one etcd server, %s fsync\n", durable ? "with" : "without");
    bench_etcd_pair(&options, &server, go_peer);
    for (int waiters = 2; waiters <= 200; waiters *= 10)
        bench_etcd_handoff(&options, &server, waiters);
    etcd_end(&server);
    return 0;
}
