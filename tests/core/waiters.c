/* SPDX-License-Identifier: MIT */
/* Notifications by name and by claim wake the right waiters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/id.h"
#include "core/client/waiters.h"

static unsigned woken;

static void wake(hf__waiter *waiter)
{
    (void)waiter;
    woken++;
}

static void join(hf__waiters *waiters, hf__waiter *waiter, hf_claim *claim, const char *name)
{
    memset(claim, 0, sizeof *claim);
    memset(waiter, 0, sizeof *waiter);
    assert_true(hf__id_random(&claim->id));
    claim->name = name;
    claim->name_len = strlen(name);
    waiter->wake = wake;
    assert_true(hf__waiters_add(waiters, waiter, claim));
}

static void notifications_wake_only_matching_waiters(void **state)
{
    hf__waiters waiters = {0};
    hf__waiter  s[3];
    hf_claim    c[3], unknown;

    (void)state;
    join(&waiters, &s[0], &c[0], "a");
    join(&waiters, &s[1], &c[1], "a");
    join(&waiters, &s[2], &c[2], "b");
    woken = 0;
    hf__waiters_post(&waiters, "a", 1);
    assert_int_equal(woken, 2);
    assert_int_equal(s[0].count + s[1].count, 2);
    assert_int_equal(s[2].count, 0);
    hf__waiters_post(&waiters, NULL, 0);
    assert_int_equal(woken, 5);
    assert_true(hf__waiters_post_claim(&waiters, &c[1].id));
    assert_int_equal(s[1].count, 3);
    assert_int_equal(s[0].count, 2);
    hf__id_random(&unknown.id);
    assert_false(hf__waiters_post_claim(&waiters, &unknown.id));
    hf__waiters_post(&waiters, "nobody", 6);
    assert_int_equal(woken, 6);
    assert_int_equal(waiters.notifications, 5);
    for (int i = 0; i < 3; i++)
        hf__waiters_remove(&waiters, &s[i]);
    hf__waiters_remove(&waiters, &s[0]); /* removing twice is allowed */
    assert_null(waiters.by_name);
    assert_null(waiters.by_claim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(notifications_wake_only_matching_waiters)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
