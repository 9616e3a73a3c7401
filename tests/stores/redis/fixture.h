/* SPDX-License-Identifier: MIT */
/*
 * The fixture of the single-server tests: one Redis server behind one proxy. open_proxied() connects through the
 * proxy, which injects the faults. must_open() connects directly.
 *
 * Each test starts with a running, empty server in its initial configuration, and with a proxy without rules.
 */
#ifndef HF_TESTS_STORES_REDIS_FIXTURE_H
#define HF_TESTS_STORES_REDIS_FIXTURE_H

#include "lib/proxy.h"
#include "lib/ttl_watch.h"
#include "stores/redis/helpers.h"

extern redis_server *server;
extern proxy        *server_proxy;

int fixture_start(void **state); /* cmocka group setup */
int fixture_stop(void **state);  /* cmocka group teardown */
int fixture_reset(void **state); /* cmocka test setup */

#define fixture_test(f) cmocka_unit_test_setup(f, fixture_reset)

const char *proxied_url(void);
hf_client  *open_proxied(void);
hf_client  *open_proxied_with(int64_t watchdog_ms);

/* The name has no holder and no waiter: now, or within SOON_MS. */
void must_be_free(const char *name);
void must_become_free(const char *name);

/* A direct client acquires a lock that conflicts with `kind` within SOON_MS, and releases it. */
void must_be_acquirable(int kind, const char *name);

/* Within SOON_MS the process has at most this many descriptors and threads. */
void must_not_leak(int fds, int threads);

#endif
