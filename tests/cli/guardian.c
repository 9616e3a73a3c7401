/* SPDX-License-Identifier: MIT */
/* The guardian dies or stalls in windows too short to hit with a signal. Wrappers of setpgid() and waitpid() inject
 * the fault. */
#include <errno.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/clock.h"
#include "run/guardian/guardian.h"

/* The linker (--wrap) redirects calls to __wrap_*. The __real_* symbols are the C library's functions.
 * The linker refuses a hidden wrapper if a shared library calls the function too. */
#pragma GCC visibility push(default)
int                    __real_setpgid(pid_t pid, pid_t group);
int                    __wrap_setpgid(pid_t pid, pid_t group);
pid_t                  __real_waitpid(pid_t pid, int *status, int options);
pid_t                  __wrap_waitpid(pid_t pid, int *status, int options);
#pragma GCC visibility pop

static enum { NONE, DIES, STALLS } fault;
static pid_t test;

static void await(const char *file)
{
    while (access(file, F_OK) != 0)
        poll(NULL, 0, 5);
}

/* Kills the guardian right after its fork, once the command is running and has a child. */
int __wrap_setpgid(pid_t pid, pid_t group)
{
    if (pid == 0 || fault != DIES)
        return __real_setpgid(pid, group);
    await("up");
    kill(getpid(), SIGKILL);
    return -1;
}

/* Stalls the guardian after it has checked the clock and its messages, and before it reaps children. */
pid_t __wrap_waitpid(pid_t pid, int *status, int options)
{
    if (fault == STALLS && getpid() != test)
        await("forced");
    return __real_waitpid(pid, status, options);
}

static pid_t read_child(void)
{
    FILE *file = fopen("up", "re");
    char  line[32] = "";

    assert_non_null(file);
    assert_non_null(fgets(line, sizeof line, file));
    fclose(file);
    return (pid_t)atoi(line);
}

static void nothing_outlives_a_guardian_that_died_after_its_fork(void **state)
{
    char                    sh[] = "sh", c[] = "-c", script[] = "sleep 60 & echo $! >new; mv new up; wait";
    char                   *argv[] = {sh, c, script, NULL};
    struct signals          signals;
    struct guardian         guardian;
    struct guardian_message message;
    struct guardian_plan    plan = {.argv = argv, .envp = environ, .signals = &signals, .terminal = -1};

    (void)state;
    unlink("up");
    fault = DIES;
    assert_true(signals_capture(&signals) && guardian_map(&guardian) && guardian_start(&guardian, &plan));
    atomic_store(&guardian.page->deadline_us, clock_now_us() + 60000000);
    guardian_begin(&guardian);
    while (guardian_receive(&guardian, &message) >= 0)
        poll(NULL, 0, 5);
    (void)guardian_take_over(&guardian, &plan, &(int){0});
    pid_t child = read_child();
    bool  gone = kill(child, SIGKILL) != 0 && errno == ESRCH;
    assert_true(gone);
    guardian_finish(&guardian);
}

/* `run` kills the group while the guardian is stalled. The guardian must kill the other descendants afterwards. */
static void nothing_outlives_a_command_that_run_had_to_kill(void **state)
{
    char                    sh[] = "sh", c[] = "-c";
    char                    script[] = "setsid sh -c 'echo $$ >new; mv new up; exec sleep 60' & wait";
    char                   *argv[] = {sh, c, script, NULL};
    struct signals          signals;
    struct guardian         guardian;
    struct guardian_message message = {0};
    struct guardian_plan    plan = {.argv = argv, .envp = environ, .signals = &signals, .terminal = -1};

    (void)state;
    unlink("up");
    unlink("forced");
    fault = STALLS;
    assert_true(signals_capture(&signals) && guardian_map(&guardian) && guardian_start(&guardian, &plan));
    atomic_store(&guardian.page->deadline_us, clock_now_us() + 60000000);
    guardian_begin(&guardian);
    await("up");
    guardian_force(&guardian, SIGKILL);
    fclose(fopen("forced", "we"));
    while (message.type != GUARDIAN_ENDED && guardian_receive(&guardian, &message) >= 0)
        poll(NULL, 0, 5);
    assert_int_equal(message.type, GUARDIAN_ENDED);
    assert_int_equal(WTERMSIG(message.value), SIGKILL);
    assert_true(atomic_load(&guardian.page->lost));
    assert_int_equal(kill(read_child(), SIGKILL), -1);
    guardian_finish(&guardian);
}

/* The job should have been stopped at the loss, so it gets no grace period. It would use one to create a file. */
static void a_loss_counts_although_the_guardian_died_before_it_could_act(void **state)
{
    char  sh[] = "sh", c[] = "-c", script[] = "(trap ': >ran; exit' TERM; : >up; while :; do sleep 0.02; done) & wait";
    char *argv[] = {sh, c, script, NULL};
    struct signals       signals;
    struct guardian      guardian;
    struct guardian_plan plan = {.argv = argv, .envp = environ, .signals = &signals, .terminal = -1};

    (void)state;
    unlink("up");
    unlink("ran");
    fault = NONE;
    plan.policy = LOSS_STOP;
    plan.grace_us = 60000000;
    assert_true(signals_capture(&signals) && guardian_map(&guardian) && guardian_start(&guardian, &plan));
    atomic_store(&guardian.page->deadline_us, clock_now_us() + 60000000);
    guardian_begin(&guardian);
    await("up");
    kill(guardian.pid, SIGKILL);
    waitid(P_PID, (id_t)guardian.pid, &(siginfo_t){0}, WEXITED | WNOWAIT);
    guardian_ask(&guardian, GUARDIAN_LOST);
    (void)guardian_take_over(&guardian, &plan, &(int){0});
    assert_int_equal(access("ran", F_OK), -1);
    guardian_finish(&guardian);
}

struct served {
    struct requests requests;
    int             order[8], count;
};

/* Repeats the first request while it is being served. */
static void note_request(void *context, int request)
{
    struct served *served = context;

    assert_true(served->count < 8 && requests_have(&served->requests, request));
    served->order[served->count++] = request;
    if (served->count == 1)
        requests_add(&served->requests, request);
}

static void requests_are_served_in_the_order_of_their_last_repetition(void **state)
{
    const int     asked[] = {SIGTERM, SIGTSTP, GUARDIAN_LOST, SIGCONT, SIGTSTP};
    const int     expected[8] = {SIGTERM, GUARDIAN_LOST, SIGCONT, SIGTSTP, SIGTERM};
    struct served served = {0};

    (void)state;
    for (size_t i = 0; i < sizeof asked / sizeof asked[0]; i++)
        requests_add(&served.requests, asked[i]);
    requests_serve(&served.requests, note_request, &served);
    assert_memory_equal(served.order, expected, sizeof expected);
}

/* With --grace 0, the time for SIGTERM is the deadline itself. SIGKILL is still due one margin earlier. */
static void a_short_grace_does_not_delay_the_kill(void **state)
{
    char                    program[] = "sleep", seconds[] = "20";
    char                   *argv[] = {program, seconds, NULL};
    struct signals          signals;
    struct guardian         guardian;
    struct guardian_message message = {0};
    struct guardian_plan    plan = {.argv = argv, .envp = environ, .signals = &signals, .terminal = -1};

    (void)state;
    fault = NONE;
    plan.margin_us = 58000000;
    assert_true(signals_capture(&signals) && guardian_map(&guardian) && guardian_start(&guardian, &plan));
    atomic_store(&guardian.page->deadline_us, clock_now_us() + 60000000);
    guardian_begin(&guardian);
    while (message.type != GUARDIAN_ENDED && guardian_receive(&guardian, &message) >= 0)
        poll(NULL, 0, 5);
    assert_int_equal(message.type, GUARDIAN_ENDED);
    assert_true(atomic_load(&guardian.page->lost));
    guardian_finish(&guardian);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_outlives_a_guardian_that_died_after_its_fork),
        cmocka_unit_test(nothing_outlives_a_command_that_run_had_to_kill),
        cmocka_unit_test(a_loss_counts_although_the_guardian_died_before_it_could_act),
        cmocka_unit_test(requests_are_served_in_the_order_of_their_last_repetition),
        cmocka_unit_test(a_short_grace_does_not_delay_the_kill),
    };

    test = getpid();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
