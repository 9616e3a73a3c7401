/* SPDX-License-Identifier: MIT */
/* If the system lets a user enter a namespace but not set it up, as Ubuntu does, the test keeps its network. It needs
 * that network for the proxies that then cut its links. */
#include <setjmp.h>
#include <stdarg.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "lib/netbox.h"
#include "lib/server.h"

static ino_t own_network(void)
{
    struct stat network;

    assert_int_equal(stat("/proc/self/ns/net", &network), 0);
    return network.st_ino;
}

static void a_refusal_leaves_the_network_as_it_was(void **state)
{
    ino_t before = own_network();

    (void)state;
    assert_true(server_become(geteuid() == 0 ? getpwnam("nobody") : NULL));
    assert_int_equal(prctl(PR_SET_DUMPABLE, 0), 0); /* the process can no longer write its /proc/self/uid_map */
    assert_null(netbox_start(1));
    assert_int_equal(prctl(PR_SET_DUMPABLE, 1), 0);
    assert_int_equal(own_network(), before);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_refusal_leaves_the_network_as_it_was)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
