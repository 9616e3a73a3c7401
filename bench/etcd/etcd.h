/* SPDX-License-Identifier: MIT */
/* The benchmarks of the etcd store. */
#ifndef HF_BENCH_ETCD_ETCD_H
#define HF_BENCH_ETCD_ETCD_H

#include "bench.h"
#include "lib/etcd_server.h"

/* Uncontended pairs beside a bare client, and beside Go's concurrency.Mutex unless go_peer is NULL. */
void bench_etcd_pair(const bench_options *options, const etcd_server *server, const char *go_peer);

/* The requests per hand-over as the server counts them, and the order of the waiters. */
void bench_etcd_handoff(const bench_options *options, const etcd_server *server, int waiters);

#endif
