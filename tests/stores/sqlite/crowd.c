/* SPDX-License-Identifier: MIT */
/* Many processes on one SQLite file: exclusion holds, fences rise, and no process starves. */
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "fixture.h"
#include "helper.h"
#include "roles.h"

#define CROWD 16
#define BUSY 200
#define KILLED 20 /* of the BUSY processes */

static void many_processes_exclude_each_other(void **state)
{
    shared_page *page;
    helper      *h[CROWD];

    (void)state;
    unlink("crowd.page");
    page = share_page();
    assert_non_null(page);
    for (int i = 0; i < CROWD; i++) {
        char        seed[16];
        const char *args[] = {"crowd", "4000", seed, NULL};
        snprintf(seed, sizeof seed, "%d", i + 1);
        h[i] = helper_start(args);
    }
    for (int i = 0; i < CROWD; i++)
        assert_int_equal(helper_wait(h[i]), 0);
    print_message("crowd: %lld grants, %lld timeouts\n", atomic_load(&page->grants), atomic_load(&page->timeouts));
    assert_int_equal(atomic_load(&page->violations), 0);
    assert_int_equal(atomic_load(&page->fence_faults), 0);
    assert_true(atomic_load(&page->grants) > CROWD_GRANTS_MIN);
    munmap(page, sizeof *page);
}

/* Acquires and releases a private name until the time is over. Returns 0 if every call succeeded. */
static int run_busy_client(int64_t until_us)
{
    hf_client *client;
    hf_lock   *lock;
    char       name[32];
    int        status = HF_OK;

    snprintf(name, sizeof name, "busy:%d", (int)getpid());
    while (hf_open(&client, PROCESS_URL, NULL, NULL) != HF_OK)
        continue; /* all processes open at the same moment */
    status = hf_mutex(&lock, client, name, NULL, NULL);
    while (status == HF_OK && hf__now_us() < until_us) {
        status = hf_acquire(lock, HF_NOWAIT, NULL, NULL);
        if (status == HF_OK)
            status = hf_release(lock, NULL);
    }
    return status == HF_OK ? 0 : 1;
}

/* Each process gets the write lock before the server timeout, even if clients are killed during their turn. A few
 * may fail if the machine stalls. */
static void no_busy_process_starves(void **state)
{
    int64_t until_us = hf__after_ms(hf__now_us(), 6000);
    pid_t   pids[BUSY];
    int     how, starved = 0;

    (void)state;
    for (int i = 0; i < BUSY; i++) {
        pids[i] = fork();
        assert_true(pids[i] >= 0);
        if (pids[i] == 0) {
            alarm(60);
            _exit(run_busy_client(until_us));
        }
    }
    for (int i = 0; i < KILLED; i++) {
        sleep_ms(3000 / KILLED);
        kill(pids[i], SIGKILL);
    }
    for (int i = 0; i < BUSY; i++) {
        assert_int_equal(waitpid(pids[i], &how, 0), pids[i]);
        starved += i >= KILLED && (!WIFEXITED(how) || WEXITSTATUS(how) != 0);
    }
    print_message("busy: %d of %d processes had a call that was not answered\n", starved, BUSY - KILLED);
    assert_true(starved <= BUSY / 40);
}

/* The write queue's page is a mapped file. Truncating it, as a copy over it does, must not crash a client. */
static void a_truncated_write_queue_crashes_no_client(void **state)
{
    int64_t until_us = hf__after_ms(hf__now_us(), 3000), limit_us = hf__after_ms(until_us, 20000);
    pid_t   pids[BUSY / 2];
    int     how, cuts = 0;

    (void)state;
    for (int i = 0; i < BUSY / 2; i++) {
        pids[i] = fork();
        assert_true(pids[i] >= 0);
        if (pids[i] == 0) {
            alarm(60);
            run_busy_client(until_us);
            _exit(0);
        }
    }
    for (; hf__now_us() < until_us || (cuts == 0 && hf__now_us() < limit_us); sleep_ms(20))
        cuts += truncate(PROCESS_FILE "-clients/.write-queue", 0) == 0;
    assert_true(cuts > 0);
    for (int i = 0; i < BUSY / 2; i++) {
        assert_int_equal(waitpid(pids[i], &how, 0), pids[i]);
        assert_true(WIFEXITED(how));
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(many_processes_exclude_each_other),
        cmocka_unit_test(no_busy_process_starves),
        cmocka_unit_test(a_truncated_write_queue_crashes_no_client),
    };

    if (argc > 1)
        return play_process(argc, argv);
    remove_database(PROCESS_FILE);
    return cmocka_run_group_tests_name("sqlite, a crowd of processes", tests, NULL, NULL);
}
