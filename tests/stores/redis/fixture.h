/* SPDX-License-Identifier: MIT */
/*
 * The fixture of the single-server tests: one Redis server behind one proxy. open_proxied() connects through the
 * proxy, which injects the faults. must_open() connects directly.
 *
 * Each test starts with a running, empty server in its initial configuration, and with a proxy without rules.
 */
#ifndef HF_TESTS_STORES_REDIS_FIXTURE_H
#define HF_TESTS_STORES_REDIS_FIXTURE_H

#include "lib/apitest.h"
#include "lib/proxy.h"
#include "lib/redis_server.h"
#include "lib/ttl_watch.h"

extern redis_server *server;
extern proxy        *server_proxy;

/* The server timeout of thru clients: what is not answered by then is taken for lost. */
#define TIMEOUT_MS 300

/* For cmocka's group. The server's arguments (ended by NULL) may be set before bed_begin(). */
extern const char *const *bed_args;
int                       fixture_start(void **state);
int                       fixture_stop(void **state);
/* For each test. */
int                       fixture_reset(void **state);

#define fixture_test(f) cmocka_unit_test_setup(f, fixture_reset)

const char *proxied_url(void);
hf_client  *open_proxied(void);                         /* server timeout TIMEOUT_MS, watchdog as by default */
hf_client  *open_proxied_with(int64_t watchdog_ms);     /* the same with a watchdog of its own; 0: by default */
int         thru_rule(int way_of, int what, int times); /* for everything that goes that way */

/* One claim of each kind, as handles of a client. */
enum lock_kind { KIND_MUTEX, KIND_FAIR, KIND_WRITER, KIND_READER, KIND_SEMAPHORE, KIND_COUNT };
extern const char *const kind_names[KIND_COUNT];
hf_lock                 *lock_of_kind(hf_client *client, int kind, const char *name, int64_t lease_ms);

/* Nobody holds the name or waits for it, within wait_ms; asked of the server itself and of the store. */
void must_be_free_within(const char *name, int64_t wait_ms);

/* The name can be had by another client (straight to the server) within wait_ms. Frees it again. */
void must_be_had_within(int kind, const char *name, int64_t wait_ms);

/* The state of the process may not grow: descriptors and threads as they were, within two seconds. */
void must_not_leak(int fds, int threads);

#endif
