/* SPDX-License-Identifier: MIT */
/*
 * The memory store behind a hook, on a virtual clock. The hook sees each request of `hooked.client`, and may change,
 * fail or delay it. Unlike tests/core/timeline, this allows blocking calls.
 */
#ifndef HF_TESTS_CORE_HOOKED_STORE_H
#define HF_TESTS_CORE_HOOKED_STORE_H

#include <holdfast/store.h>

#include "lib/apitest.h"

typedef struct hooked_state {
    hf_client *client;                 /* has no threads, and uses local queues */
    hf_client *other;                  /* reaches the same locks without the hook */
    void (*hook)(hf_request *request); /* initially hooked_execute() */
    const hf_store_env *env;
    hf_request         *pending; /* a hook stores its request here if the test will call done() */
} hooked_state;

extern hooked_state hooked;

/* Runs the request in the memory store. It completes when the hook returns. */
void hooked_execute(hf_request *request);

/* Advances the clock, and does the client's background work on the way. */
void hooked_pass(int64_t ms);

/* Advances the clock only. A hook may call it. */
void hooked_jump(int64_t ms);

/* These replace the client by one whose store also has these capabilities, or lacks them. */
void hooked_reopen_with(unsigned caps);
void hooked_reopen_without(unsigned caps);

int hooked_setup(void **state);
int hooked_teardown(void **state);

#define HOOKED_TEST(test) cmocka_unit_test_setup_teardown(test, hooked_setup, hooked_teardown)

#endif
