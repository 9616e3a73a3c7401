/* SPDX-License-Identifier: MIT */
/*
 * Holdfast on the same names as `etcdctl lock` and Go's concurrency.Mutex.
 *
 * Usage: test_etcd-interop [ROUNDS [GO-PEER]]
 */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "fixture.h"
#include "lib/program.h"
#include "lib/server.h"

enum { HOLDFAST, ETCDCTL, GO, PARTIES };

/* Each party's critical section does this. The counter only grows, so it is overwritten in place. */
#define SHELL_ROUND                                                                                                    \
    "echo in 1 $ETCD_LOCK_REV >>turns; read -r n <counter; echo $((n + 1)) 1<>counter; echo out 1 $ETCD_LOCK_REV "     \
    ">>turns"

static etcd_server server;
static long        rounds = 60;
static const char *go_peer;

/* Runs a script in which `$lock` is "etcdctl lock" for the server. */
static pid_t start_script(const char *script)
{
    char text[1000];

    snprintf(text, sizeof text, "lock='etcdctl --dial-timeout=20s --endpoints=%s lock --ttl=60'; %s", server.address,
             script);
    return server_spawn(&(server_process){.argv = (const char *[]){"sh", "-ec", text, NULL}, .folder = "."});
}

static long read_number(const char *path)
{
    char    text[32] = "";
    int     fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t len = read(fd, text, sizeof text - 1);

    close(fd);
    return len > 0 ? atol(text) : -1;
}

static void fences_and_order_hold_across_etcdctl(void **state)
{
    hf_client *client = open_url(WAIT_MS, "etcd://%s" QUIET, server.address);
    hf_lock   *first = held_mutex(client, "order");
    int64_t    fence = hf_fence(first);
    pid_t      second = start_script("exec $lock order -- sh -c 'echo $ETCD_LOCK_REV >revision'");
    acquirer   third;

    (void)state;
    WAIT_UNTIL(must_list(client, "order")->waiting == 1);
    start_waiter(&third, client, "order", 2);
    must_release(held_mutex(client, "raises the revision"));
    assert_int_equal(read_number("revision"), -1);
    must_release(first);
    assert_enters(&third);
    assert_in_range(read_number("revision"), fence + 1, third.grant.fence - 1);
    assert_int_equal(program_wait(second), 0);
}

static void a_lock_of_etcdctl_excludes_every_kind_until_it_is_broken(void **state)
{
    hf_client *client = open_url(WAIT_MS, "etcd://%s/app" QUIET, server.address);
    pid_t      holder = start_script("exec $lock app/held");

    (void)state;
    WAIT_UNTIL(must_list(client, NULL)->held == 1);
    assert_status(HF_BUSY, hf_acquire(mutex_of(client, "held"), HF_NOWAIT, NULL, NULL));
    assert_status(HF_BUSY, hf_acquire(owned(must_reader(client, "held", NULL)), 10, NULL, NULL));
    assert_status(HF_BUSY, hf_acquire(owned(must_semaphore(client, "held", 5, NULL)), 10, NULL, NULL));
    assert_status(HF_OK, hf_break(client, "held", must_list(client, "held")->of[0].claim, NULL, NULL));
    must_acquire(mutex_of(client, "held"), HF_NOWAIT);
    server_kill(&holder);
}

static long take_turn(hf_lock *lock)
{
    long long fence = must_acquire(lock, WAIT_MS).fence;
    int       turns = open("turns", O_WRONLY | O_APPEND | O_CLOEXEC), counter = open("counter", O_WRONLY | O_CLOEXEC);

    dprintf(turns, "in %d %lld\n", HOLDFAST, fence);
    long count = read_number("counter") + 1;
    sleep_ms(5); /* lets the slower parties queue */
    dprintf(counter, "%ld\n", count);
    dprintf(turns, "out %d %lld\n", HOLDFAST, fence);
    close(turns);
    close(counter);
    must_release(lock);
    return count;
}

/* Each entry must be followed by its own exit, and the fences must rise. */
static void check_turns(void)
{
    FILE *file = fopen("turns", "re");
    long  counts[PARTIES] = {0}, last = 0, fence, fence_out;
    int   party, party_out;

    while (fscanf(file, "in %d %ld out %d %ld ", &party, &fence, &party_out, &fence_out) == 4) {
        assert_true(party == party_out && fence == fence_out && fence > last);
        assert_in_range(party, HOLDFAST, GO);
        counts[party]++;
        last = fence;
    }
    assert_true(feof(file));
    fclose(file);
    print_message("counter %ld; turns: Holdfast %ld, etcdctl %ld, Go %ld\n", read_number("counter"), counts[HOLDFAST],
                  counts[ETCDCTL], counts[GO]);
    assert_int_equal(read_number("counter"), counts[HOLDFAST] + counts[ETCDCTL] + counts[GO]);
    assert_true(counts[ETCDCTL] > 0 && (go_peer == NULL || counts[GO] > 0));
}

static void mixed_rounds_exclude_each_other(void **state)
{
    hf_lock    *lock = mutex_of(open_url(WAIT_MS, "etcd://%s" QUIET, server.address), "mixed");
    const char *go_argv[] = {go_peer, server.address, "mixed", NULL};

    (void)state;
    assert_true(server_write_file(".", "counter", "0\n") && server_write_file(".", "turns", ""));
    pid_t shell = start_script("until [ -e stop ]; do $lock mixed -- sh -c '" SHELL_ROUND "'; done");
    WAIT_UNTIL(read_number("counter") > 0);
    pid_t go = go_peer != NULL ? server_spawn(&(server_process){.argv = go_argv, .folder = "."}) : 0;
    while (take_turn(lock) < rounds)
        continue;
    assert_true(server_write_file(".", "stop", ""));
    assert_int_equal(program_wait(shell), 0);
    assert_true(go == 0 || program_wait(go) == 0);
    check_turns();
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        CASE(fences_and_order_hold_across_etcdctl),
        CASE(a_lock_of_etcdctl_excludes_every_kind_until_it_is_broken),
        CASE(mixed_rounds_exclude_each_other),
    };
    int failed = 2;

    rounds = argc > 1 ? atol(argv[1]) : rounds;
    go_peer = argc > 2 ? argv[2] : NULL;
    if (etcd_start(&server, ".", &(etcd_setup){0}) && chdir(server.folder) == 0)
        failed = cmocka_run_group_tests(tests, NULL, NULL);
    if (failed != 0)
        server_print_log(server.folder);
    etcd_end(&server);
    return failed;
}
