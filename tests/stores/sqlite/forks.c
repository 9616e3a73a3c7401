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
typedef struct forked {
    pid_t pid;
    int   write_fd, read_fd;
} forked;

static void send_byte(int fd)
{
    assert_int_equal(write(fd, "x", 1), 1);
}

static void await_byte(int fd)
{
    char c;

    assert_int_equal(read(fd, &c, 1), 1);
}

static forked start_child(void (*body)(int read_fd, int write_fd), unsigned generations)
{
    int    to[2], from[2];
    forked k;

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
    k.write_fd = to[1];
    k.read_fd = from[0];
    return k;
}

static void expect_end(forked *k)
{
    int how;

    assert_int_equal(waitpid(k->pid, &how, 0), k->pid);
    assert_true(WIFEXITED(how));
    assert_int_equal(WEXITSTATUS(how), 0);
    close(k->write_fd);
    close(k->read_fd);
}

static void expect_line(helper *h, const char *wanted)
{
    char line[64];

    assert_true(helper_line(h, line, sizeof line));
    assert_string_equal(line, wanted);
}

/* Opens the store, and acquires a name after the parent has closed. Then it must be refused a name that another
 * process holds. */
static void run_child(int from_parent, int to_parent)
{
    party   *p = party_open(&spec, "child");
    hf_claim mine = claim_first(&kind_mutex, "forks:mine"), theirs = claim_first(&kind_mutex, "forks:theirs");

    send_byte(to_parent);
    await_byte(from_parent);
    must_grant(p, &mine);
    send_byte(to_parent);
    await_byte(from_parent);
    if (attempt(p, &theirs, false).answer != HF_REFUSED)
        _exit(1);
    if (!release(p, &mine).found)
        _exit(2);
    party_close(p);
}

static void check_exclusion(unsigned generations)
{
    party      *p = party_open(&spec, "parent"), *second = party_open(&spec, "parent's second");
    hf_claim    one = claim_first(&kind_mutex, "forks:parent");
    const char *try[] = {"try", "forks:mine", NULL}, *hold[] = {"hold", "forks:theirs", NULL};
    forked      k;

    must_grant(p, &one);
    assert_true(release(p, &one).found);
    k = start_child(run_child, generations);
    await_byte(k.read_fd);
    party_close(p);
    party_close(second);
    send_byte(k.write_fd);
    await_byte(k.read_fd);
    expect_line(helper_start(try), "refused");
    expect_line(helper_start(hold), "held");
    send_byte(k.write_fd);
    expect_end(&k);
}

static void exclusion_holds_in_a_child(void **state)
{
    (void)state;
    check_exclusion(1);
}

/* The process in between never opens the store. */
static void exclusion_holds_in_a_grandchild(void **state)
{
    (void)state;
    check_exclusion(2);
}

static void run_forking_child(int from_parent, int to_parent)
{
    party *p = party_open(&spec, "parent, a child");
    forked k = start_child(run_child, 1);

    await_byte(k.read_fd);
    send_byte(to_parent);
    await_byte(from_parent);
    party_close(p);
    send_byte(k.write_fd);
    await_byte(k.read_fd);
    send_byte(to_parent);
    await_byte(from_parent);
    send_byte(k.write_fd);
    expect_end(&k);
}

/* The process in between has a client of its own. */
static void exclusion_holds_with_clients_in_three_generations(void **state)
{
    party      *p = party_open(&spec, "grandparent");
    const char *try[] = {"try", "forks:mine", NULL}, *hold[] = {"hold", "forks:theirs", NULL};
    forked      k = start_child(run_forking_child, 1);

    (void)state;
    await_byte(k.read_fd);
    party_close(p);
    send_byte(k.write_fd);
    await_byte(k.read_fd);
    expect_line(helper_start(try), "refused");
    expect_line(helper_start(hold), "held");
    send_byte(k.write_fd);
    expect_end(&k);
}

static void open_and_close(int from_parent, int to_parent)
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
        forked k = start_child(open_and_close, 1 + i % 3);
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
