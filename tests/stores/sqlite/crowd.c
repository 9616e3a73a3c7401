/* SPDX-License-Identifier: MIT */
/* Many processes on one SQLite file: exclusion holds, fences rise, and no process starves. */
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/os/futex.h"
#include "base/time/clock.h"
#include "fixture.h"
#include "helper.h"
#include "roles.h"

#define CROWD 16
#define BUSY 200
#define KILLED 20 /* of the BUSY processes */
#define OPEN_S 60 /* the limit for the next process to have opened the file */

/* All processes have one test's share of the processors. Beside other tests, a turn may be long in coming. */
#define PATIENT HF_CLIENT_OPTIONS(.server_timeout_ms = 100000, .watchdog_ms = 600000)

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

/* Shared by the busy processes. */
typedef struct busy_page {
    sem_t       opened, started;
    atomic_bool stopped;
    atomic_long calls;
    long        overtaken[BUSY]; /* the most calls of others during one call of this process */
} busy_page;

/* Acquires and releases a private name until it is stopped. Returns 0 if every call succeeded. */
static int run_busy_client(busy_page *page, int number)
{
    hf_client *client;
    hf_lock   *lock;
    char       name[32];
    int        status = hf_open(&client, PROCESS_URL, PATIENT, NULL);

    snprintf(name, sizeof name, "busy:%d", (int)getpid());
    if (status == HF_OK)
        status = hf_mutex(&lock, client, name, NULL, NULL);
    sem_post(&page->opened);
    sem_wait(&page->started);
    for (bool held = false; status == HF_OK && !page->stopped; held = !held) {
        long before = page->calls;
        status = held ? hf_release(lock, NULL) : hf_acquire(lock, HF_NOWAIT, NULL, NULL);
        long others = page->calls++ - before;
        if (others > page->overtaken[number])
            page->overtaken[number] = others;
    }
    return status == HF_OK ? 0 : 1;
}

/* The processes begin together, when all have opened the file. */
static busy_page *start_busy_clients(pid_t *pids, int count)
{
    busy_page *page = mmap(NULL, sizeof *page, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    assert_true(page != MAP_FAILED);
    sem_init(&page->opened, 1, 0);
    sem_init(&page->started, 1, 0);
    for (int i = 0; i < count; i++) {
        pids[i] = fork();
        assert_true(pids[i] >= 0);
        if (pids[i] == 0) {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            _exit(run_busy_client(page, i));
        }
    }
    for (int i = 0; i < count; i++)
        assert_int_equal(sem_timedwait(&page->opened, &(struct timespec){.tv_sec = time(NULL) + OPEN_S}), 0);
    for (int i = 0; i < count; i++)
        sem_post(&page->started);
    return page;
}

/* The POSIX variant has no futex that processes can share, so it has no write queue and promises no order. */
static void need_write_queue(void)
{
    if (!hf__shared_futex_exists())
        skip();
}

/* No call waits for a third of the run, even if clients are killed during their turn. The run is measured in calls,
 * so a stalled writer, which stops all processes, does not count. A few processes may stall by themselves. */
static void no_busy_process_starves(void **state)
{
    need_write_queue();

    pid_t      pids[BUSY];
    busy_page *page = start_busy_clients(pids, BUSY);
    int64_t    until_us = hf__after_ms(hf__now_us(), 30000);
    int        how, starved = 0;

    (void)state;
    for (int i = 0; i < KILLED; i++) {
        sleep_ms(4000 / KILLED);
        kill(pids[i], SIGKILL);
    }
    while (page->calls < 100 * BUSY && hf__now_us() < until_us)
        sleep_ms(50);
    page->stopped = true;
    for (int i = 0; i < BUSY; i++) {
        assert_int_equal(waitpid(pids[i], &how, 0), pids[i]);
        assert_true(i < KILLED || how == 0);
        starved += page->overtaken[i] > page->calls / 3;
    }
    print_message("busy: %d of %d processes starved in %ld calls\n", starved, BUSY, (long)page->calls);
    assert_true(starved <= BUSY / 40);
    munmap(page, sizeof *page);
}

/* The write queue's page is a mapped file. Truncating it, as a copy over it does, must not crash a client. */
static void a_truncated_write_queue_crashes_no_client(void **state)
{
    need_write_queue();

    pid_t      pids[BUSY / 2];
    busy_page *page = start_busy_clients(pids, BUSY / 2);
    int64_t    until_us = hf__after_ms(hf__now_us(), 3000), limit_us = hf__after_ms(until_us, 20000);
    int        how, cuts = 0;

    (void)state;
    for (; hf__now_us() < until_us || (cuts == 0 && hf__now_us() < limit_us); sleep_ms(20))
        cuts += truncate(PROCESS_FILE "-clients/.write-queue", 0) == 0;
    page->stopped = true;
    assert_true(cuts > 0);
    for (int i = 0; i < BUSY / 2; i++) {
        assert_int_equal(waitpid(pids[i], &how, 0), pids[i]);
        assert_true(WIFEXITED(how));
    }
    munmap(page, sizeof *page);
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
