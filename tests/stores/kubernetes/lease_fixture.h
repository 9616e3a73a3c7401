/* SPDX-License-Identifier: MIT */
/*
 * For tests of Leases on a real API server: parties whose calls of the backend are counted and can be disturbed, a
 * clock that a test can shift, and direct access to Lease objects, as kubectl has it.
 */
#ifndef HF_TESTS_KUBERNETES_LEASE_FIXTURE_H
#define HF_TESTS_KUBERNETES_LEASE_FIXTURE_H

#include <stdatomic.h>

#include "stores/conformance/suite.h"
#include "stores/kubernetes/client/client.h"
#include "stores/kubernetes/record/backend.h"

#define WAIT_MS 30000 /* only a failing case waits this long */

#define WAIT_UNTIL(condition)                                                                                          \
    for (int64_t limit_us = ends_after(WAIT_MS); !(condition); sleep_ms(50))                                           \
    assert_true(hf__now_us() < limit_us)

extern suite_spec       lease_spec;
extern hf__kube_client *admin;

/* Parties `a` and `b` are open during each case. Only the calls of `a` go through `spied`, which a case may change. */
extern party                    *a, *b;
extern hf__record_backend        spied;
extern const hf__record_backend *real;
extern atomic_int                reads, writes, watches;

/* Added to this process's wall clock. If stopped_us is not 0, it is the time of hf__now_us(). */
extern atomic_llong wall_offset_us, stopped_us;

int lease_tests_run(int argc, char **argv, const struct CMUnitTest *tests, size_t count);
int lease_case_begin(void **state);
int lease_case_end(void **state);

#define LEASE_CASE(run) cmocka_unit_test_setup_teardown(run, lease_case_begin, lease_case_end)

/* The Lease with this name, or NULL. It is valid until the next call. */
json_t *lease_get(const char *name);

/* Merges JSON text with single quotes into the Lease, which is created if it is missing. */
void lease_edit(const char *name, const char *format, ...) __attribute__((format(printf, 2, 3)));
void lease_delete(const char *name);

/* A member of the Lease, by the keys that lead to it. */
json_t     *lease_member(const char *name, const char *first, const char *second, const char *third);
const char *lease_holder(const char *name);

hf_claim mutex_claim(const char *name, int64_t lease_ms);

/* The answer that a new client gets at its first attempt, like `holdfast run -n`. A grant is released. */
int one_shot(const char *name);

/* Runs an attempt that must fail with this status, and with these words in its message. */
void must_fail(party *p, hf_claim *claim, int status, const char *words);

#endif
