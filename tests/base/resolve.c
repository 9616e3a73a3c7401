/* SPDX-License-Identifier: MIT */
/* Name lookups and fork(). getaddrinfo() is replaced by one that holds a lock of its own, as glibc's does. */
#include <netdb.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/io/resolve.h"

#define TRIES 20 /* a loaded machine may stall a lookup for longer than a fork waits */

static atomic_bool is_locked, hangs;

__attribute__((visibility("default"))) int getaddrinfo(const char *node, const char *service,
                                                       const struct addrinfo *hints, struct addrinfo **found)
{
    (void)node, (void)service, (void)hints, (void)found;
    is_locked = true;
    while (hangs)
        usleep(1000);
    usleep(30000);
    is_locked = false;
    return EAI_NONAME;
}

static hf__resolve *start_hanging_lookup(void)
{
    hf__resolve *resolve;

    hangs = true;
    resolve = hf__resolve_start("name.invalid", "1");
    assert_non_null(resolve);
    while (!is_locked)
        usleep(200);
    return resolve;
}

static void finish_lookup(hf__resolve *resolve)
{
    struct addrinfo *list;
    int              error;

    hangs = false;
    while (!hf__resolve_take(resolve, &list, &error))
        usleep(200);
    assert_int_equal(error, EAI_NONAME);
    hf__resolve_unref(resolve);
}

static bool child_inherits_the_lock(void)
{
    int   status;
    pid_t child = fork();

    if (child == 0)
        _exit(is_locked);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status) != 0;
}

static void a_fork_waits_for_a_short_lookup(void **state)
{
    int inherited = 0;

    (void)state;
    for (int i = 0; i < TRIES; i++) {
        hf__resolve *resolve = start_hanging_lookup();
        hangs = false;
        inherited += child_inherits_the_lock();
        finish_lookup(resolve);
    }
    assert_in_range(inherited, 0, TRIES / 2);
}

static void a_hanging_lookup_does_not_block_a_fork(void **state)
{
    hf__resolve *resolve = start_hanging_lookup();

    (void)state;
    assert_true(child_inherits_the_lock());
    finish_lookup(resolve);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fork_waits_for_a_short_lookup),
        cmocka_unit_test(a_hanging_lookup_does_not_block_a_fork),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
