/* SPDX-License-Identifier: MIT */
/*
 * Forked children that open the SQLite store. A child inherits SQLite's record of file locks, but not the locks.
 * Exclusion must hold anyway, even after the parent has closed the store.
 */
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fixture.h"
#include "helper.h"
#include "roles.h"

static const suite_spec spec = {"sqlite", &hf__sqlite_ops, PROCESS_URL};

static pid_t test_pid;

/* A child that has failed an assertion must not run the remaining tests. */
static int end_helpers(void **state)
{
    (void)state;
    if (getpid() != test_pid)
        _exit(99);
    helpers_end();
    return 0;
}

/* A child process, with a pipe in each direction. */
typedef struct kid {
    pid_t pid;
    int   tell, hear;
} kid;

static void tell(int fd)
{
    assert_int_equal(write(fd, "x", 1), 1);
}

static void hear(int fd)
{
    char c;

    assert_int_equal(read(fd, &c, 1), 1);
}

static kid start_kid(void (*body)(int hear, int tell), unsigned generations)
{
    int to[2], from[2];
    kid k;

    assert_int_equal(pipe(to), 0);
    assert_int_equal(pipe(from), 0);
    k.pid = fork();
    assert_true(k.pid >= 0);
    if (k.pid == 0) {
        alarm(60);
        close(to[1]);
        close(from[0]);
        for (; generations > 1; generations--) {
            pid_t pid = fork();
            int   how;
            if (pid == 0)
                continue;
            _exit(waitpid(pid, &how, 0) == pid && WIFEXITED(how) ? WEXITSTATUS(how) : 98);
        }
        body(to[0], from[1]);
        _exit(0);
    }
    close(to[0]);
    close(from[1]);
    k.tell = to[1];
    k.hear = from[0];
    return k;
}

static void expect_end(kid *k)
{
    int how;

    assert_int_equal(waitpid(k->pid, &how, 0), k->pid);
    assert_true(WIFEXITED(how));
    assert_int_equal(WEXITSTATUS(how), 0);
    close(k->tell);
    close(k->hear);
}

static void expect_line(helper *h, const char *wanted)
{
    char line[64];

    assert_true(helper_line(h, line, sizeof line));
    assert_string_equal(line, wanted);
}

/* Opens the store, and acquires a name after the parent has closed. Then it must be refused a name that another
 * process holds. */
static void live(int from_parent, int to_parent)
{
    party   *p = party_open(&spec, "child");
    hf_claim mine = claim_first(&kind_mutex, "forks:mine"), theirs = claim_first(&kind_mutex, "forks:theirs");

    tell(to_parent);
    hear(from_parent);
    must_grant(p, &mine);
    tell(to_parent);
    hear(from_parent);
    if (attempt(p, &theirs, false).answer != HF_REFUSED)
        _exit(1);
    if (!release(p, &mine).found)
        _exit(2);
    party_close(p);
}

static void keep_apart(unsigned generations)
{
    party      *p = party_open(&spec, "parent"), *second = party_open(&spec, "parent's second");
    hf_claim    one = claim_first(&kind_mutex, "forks:parent");
    const char *try[] = {"try", "forks:mine", NULL}, *hold[] = {"hold", "forks:theirs", NULL};
    kid         k;

    must_grant(p, &one);
    assert_true(release(p, &one).found);
    k = start_kid(live, generations);
    hear(k.hear);
    party_close(p);
    party_close(second);
    tell(k.tell);
    hear(k.hear);
    expect_line(helper_start(try), "refused");
    expect_line(helper_start(hold), "held");
    tell(k.tell);
    expect_end(&k);
}

static void exclusion_holds_in_a_child(void **state)
{
    (void)state;
    keep_apart(1);
}

/* The process in between never opens the store. */
static void exclusion_holds_in_a_grandchild(void **state)
{
    (void)state;
    keep_apart(2);
}

static void live_and_fork(int from_parent, int to_parent)
{
    party *p = party_open(&spec, "parent, a child");
    kid    k = start_kid(live, 1);

    hear(k.hear);
    tell(to_parent);
    hear(from_parent);
    party_close(p);
    tell(k.tell);
    hear(k.hear);
    tell(to_parent);
    hear(from_parent);
    tell(k.tell);
    expect_end(&k);
}

/* The process in between has a client of its own. */
static void exclusion_holds_with_clients_in_three_generations(void **state)
{
    party      *p = party_open(&spec, "grandparent");
    const char *try[] = {"try", "forks:mine", NULL}, *hold[] = {"hold", "forks:theirs", NULL};
    kid         k = start_kid(live_and_fork, 1);

    (void)state;
    hear(k.hear);
    party_close(p);
    tell(k.tell);
    hear(k.hear);
    expect_line(helper_start(try), "refused");
    expect_line(helper_start(hold), "held");
    tell(k.tell);
    expect_end(&k);
}

static void live_shortly(int from_parent, int to_parent)
{
    party *p = party_open(&spec, "child");

    (void)from_parent;
    (void)to_parent;
    party_close(p);
}

/* A child that closes its client must not remove the parent's WAL or claims. */
static void children_leave_the_parent_alone(void **state)
{
    party      *p = party_open(&spec, "parent");
    hf_claim    one = claim_first(&kind_mutex, "forks:parent");
    const char *try[] = {"try", "forks:parent", NULL};

    (void)state;
    must_grant(p, &one);
    for (int i = 0; i < 20; i++) {
        kid k = start_kid(live_shortly, 1 + i % 3);
        expect_end(&k);
    }
    expect_line(helper_start(try), "refused");
    assert_int_equal(renew(p, &one, LONG_MS), HF_RENEWAL_RENEWED);
    assert_true(release(p, &one).found);
    party_close(p);
}

#define TEST(function) cmocka_unit_test_teardown(function, end_helpers)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(exclusion_holds_in_a_child),
        TEST(exclusion_holds_in_a_grandchild),
        TEST(exclusion_holds_with_clients_in_three_generations),
        TEST(children_leave_the_parent_alone),
    };

    if (argc > 1)
        return play_process(argc, argv);
    test_pid = getpid();
    remove_database(PROCESS_FILE);
    return cmocka_run_group_tests_name("sqlite in forked children", tests, NULL, NULL);
}
