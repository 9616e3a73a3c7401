/* SPDX-License-Identifier: MIT */
/*
 * Only the server's clock counts. A client's clock may be an hour off, in another time zone, or cross a daylight
 * saving change. Such a client is this program run again, with tests/lib/skew.c preloaded to shift its clock. The
 * last case steps the server's own clock.
 *
 * Usage: test_database_clock mysql|postgresql SKEW_LIBRARY
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "fixture.h"
#include "lib/server.h"

#define LEASE_MS 4000
#define ZONE "EST5EDT,M3.2.0,M11.1.0"

static const char *library;

static const struct wrong_clock {
    const char *name, *zone;
    int64_t     off_s; /* offset from the true time */
    int64_t     at_s;  /* or an absolute Unix time */
    bool        changes;
} wrong_clocks[] = {
    {"ahead", "IST-5:30", 3600, 0, false},
    {"behind", ZONE, -3600, 0, false},
    {"summer ends", ZONE, 0, 1793512800 - 4, true},   /* 2026-11-01 06:00:00 UTC */
    {"summer begins", ZONE, 0, 1772953200 - 4, true}, /* 2026-03-08 07:00:00 UTC */
};
#define WRONG_CLOCKS (sizeof wrong_clocks / sizeof wrong_clocks[0])

typedef struct skewed_child {
    pid_t pid;
    FILE *to, *from;
} skewed_child;

/* ---- The child process ------------------------------------------------------------------------------------------- */

static void print_report(const char *what, int64_t number)
{
    time_t    now = time(NULL);
    struct tm local;

    localtime_r(&now, &local);
    printf("%s %lld %lld %d\n", what, (long long)number, (long long)now, local.tm_isdst > 0);
    fflush(stdout);
}

/* --clock-child URL NAME hold|wait */
static int child_main(int argc, char **argv)
{
    hf_client *client;
    hf_lock   *lock;
    hf_grant   grant;
    hf_error   err;
    char       line[16];

    print_report("ready", 0);
    if (argc != 5 || hf_open(&client, argv[2], DB_OPTIONS(.watchdog_ms = LEASE_MS), &err) != HF_OK ||
        hf_mutex(&lock, client, argv[3], NULL, &err) != HF_OK)
        return 1;
    if (hf_acquire(lock, 20000, &grant, &err) != HF_OK)
        return 1;
    print_report("held", grant.fence);
    if (strcmp(argv[4], "hold") == 0 && fgets(line, sizeof line, stdin) == NULL)
        return 1;
    print_report("left", hf_left(lock));
    print_report("released", hf_release(lock, NULL));
    hf_free(lock);
    return hf_close(client, 1000) != HF_OK;
}

/* ---- The test's process ------------------------------------------------------------------------------------------ */

/* Creates the file for HF_SKEW and returns it open for updates. A server that runs as another user can read it. */
static int skew_file(const char *name, int64_t off_s, char path[1100])
{
    char    here[1000];
    int64_t off_us = 1000000 * off_s;
    int     fd;

    assert_non_null(getcwd(here, sizeof here));
    snprintf(path, 1100, "%s/skew-%s", here, name);
    fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    assert_true(fd >= 0 && write(fd, &off_us, sizeof off_us) == (ssize_t)sizeof off_us);
    return fd;
}

static skewed_child skewed_start(const struct wrong_clock *wrong_clock, const char *role)
{
    char         skew[1100];
    const char  *url = db_url("app", server.postgres ? "postgres" : "locks", "");
    pid_t        parent = getpid();
    int          down[2], up[2];
    skewed_child process;

    close(skew_file(wrong_clock->name,
                    wrong_clock->at_s != 0 ? wrong_clock->at_s - (int64_t)time(NULL) : wrong_clock->off_s, skew));
    assert_true(pipe2(down, O_CLOEXEC) == 0 && pipe2(up, O_CLOEXEC) == 0);
    process.pid = fork();
    if (process.pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        server_preload(library);
        setenv("HF_SKEW", skew, 1);
        setenv("TZ", wrong_clock->zone, 1);
        if (getppid() != parent || dup2(down[0], 0) < 0 || dup2(up[1], 1) < 0)
            _exit(126);
        execl("/proc/self/exe", "test_database_clock", "--clock-child", url, wrong_clock->name, role, (char *)NULL);
        _exit(127);
    }
    close(down[0]);
    close(up[1]);
    process.to = fdopen(down[1], "w");
    process.from = fdopen(up[0], "r");
    return process;
}

typedef struct report {
    int64_t number, clock_s;
    int     summer;
} report;

static report read_report(const skewed_child *process, const char *what)
{
    char      line[128] = "", word[32] = "";
    long long number = 0, clock_s = 0;
    report    t = {0};

    assert_non_null(fgets(line, sizeof line, process->from));
    assert_int_equal(sscanf(line, "%31s %lld %lld %d", word, &number, &clock_s, &t.summer), 4);
    assert_string_equal(word, what);
    t.number = number;
    t.clock_s = clock_s;
    return t;
}

static void skewed_end(skewed_child *process)
{
    int how = 0;

    fclose(process->to);
    fclose(process->from);
    assert_int_equal(waitpid(process->pid, &how, 0), process->pid);
    assert_int_equal(how, 0);
    process->pid = 0;
}

/* Each child keeps its lock beyond one lease by renewing. It excludes other clients, and they see true times. */
static void a_wrong_clock_does_not_affect_a_holder(void **state)
{
    skewed_child children[WRONG_CLOCKS];
    int64_t      fences[WRONG_CLOCKS];
    int          summers[WRONG_CLOCKS];
    hf_client   *client = db_open(db_url("app", server.postgres ? "postgres" : "locks", ""));

    (void)state;
    for (size_t i = 0; i < WRONG_CLOCKS; i++)
        children[i] = skewed_start(&wrong_clocks[i], "hold");
    for (size_t i = 0; i < WRONG_CLOCKS; i++) {
        report t = read_report(&children[i], "ready");
        summers[i] = t.summer;
        assert_true(llabs(t.clock_s - (int64_t)time(NULL)) > 3000); /* the child's clock really is wrong */
        fences[i] = read_report(&children[i], "held").number;
    }
    for (int64_t until = now_ms() + LEASE_MS + 500; now_ms() < until; sleep_ms(200))
        for (size_t i = 0; i < WRONG_CLOCKS; i++) {
            hf_lock *lock = must_mutex(client, wrong_clocks[i].name, NULL);
            hf_error err;
            assert_status(HF_BUSY, hf_acquire(lock, HF_NOWAIT, NULL, &err));
            assert_in_range(err.holder.left_ms, 0, LEASE_MS);
            assert_true(llabs(err.holder.since_ms / 1000 - (int64_t)time(NULL)) < 120);
            hf_free(lock);
        }
    for (size_t i = 0; i < WRONG_CLOCKS; i++) {
        hf_lock *lock = must_mutex(client, wrong_clocks[i].name, NULL);
        fputs("go\n", children[i].to);
        fflush(children[i].to);
        report t = read_report(&children[i], "left");
        assert_in_range(t.number, 1, LEASE_MS);
        assert_int_equal(t.summer != summers[i], wrong_clocks[i].changes); /* the change happened during the hold */
        assert_int_equal(read_report(&children[i], "released").number, HF_OK);
        assert_true(must_acquire(lock, 5000).fence > fences[i]);
        must_release(lock);
        hf_free(lock);
        skewed_end(&children[i]);
    }
    must_close(client);
}

/* Each child waits until the test's lease ends, not an hour more or less. */
static void a_wrong_clock_does_not_affect_a_waiter(void **state)
{
    skewed_child children[WRONG_CLOCKS];
    hf_grant     grants[WRONG_CLOCKS];
    hf_lock     *locks[WRONG_CLOCKS];
    hf_client   *client = db_open(db_url("app", server.postgres ? "postgres" : "locks", ""));

    (void)state;
    for (size_t i = 0; i < WRONG_CLOCKS; i++) {
        locks[i] = must_mutex(client, wrong_clocks[i].name, HF_OPTIONS(.lease_ms = LEASE_MS));
        grants[i] = must_acquire(locks[i], 5000);
    }
    int64_t begun = now_ms();
    for (size_t i = 0; i < WRONG_CLOCKS; i++)
        children[i] = skewed_start(&wrong_clocks[i], "wait");
    for (size_t i = 0; i < WRONG_CLOCKS; i++) {
        read_report(&children[i], "ready");
        report t = read_report(&children[i], "held");
        assert_true(hf_left(locks[i]) == 0);
        assert_true(t.number > grants[i].fence);
        assert_true(now_ms() - begun < LEASE_MS + 15000);
        read_report(&children[i], "left");
        assert_int_equal(read_report(&children[i], "released").number, HF_OK);
        skewed_end(&children[i]);
        assert_status(HF_LOST, hf_release(locks[i], NULL));
        hf_free(locks[i]);
    }
    must_close(client);
}

/* The server's clock steps back by less than a second, and jumps by hours, under a client that has already read it. */
static void fences_rise_when_the_server_clock_jumps(void **state)
{
    static const int64_t offsets_ms[] = {-20, 0, -200, 0, -900, 3600000, -3600000, 0, 60000};
    dbserver             own;
    char                 path[1100];
    int                  skew = skew_file("server", 0, path);
    int64_t              fence = 0;

    (void)state;
    server_preload(library);
    setenv("HF_SKEW", path, 1);
    assert_true(dbserver_start(&own, server.postgres ? "postgresql" : "mysql", false));
    unsetenv("LD_PRELOAD");
    unsetenv("HF_SKEW");
    hf_client *client = db_open(own.url);
    hf_lock   *lock = must_mutex(client, "set", NULL);
    for (size_t i = 0; i <= sizeof offsets_ms / sizeof offsets_ms[0]; i++) {
        hf_grant grant = must_acquire(lock, HF_NOWAIT); /* even a single attempt succeeds */
        assert_true(grant.fence > fence);
        fence = grant.fence;
        must_release(lock);
        if (i < sizeof offsets_ms / sizeof offsets_ms[0]) {
            int64_t off_us = 1000 * offsets_ms[i];
            assert_int_equal(pwrite(skew, &off_us, sizeof off_us, 0), sizeof off_us);
        }
    }
    hf_free(lock);
    must_close(client);
    dbserver_end(&own);
    close(skew);
}

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wrong_clock_does_not_affect_a_holder),
        cmocka_unit_test(a_wrong_clock_does_not_affect_a_waiter),
        cmocka_unit_test(fences_rise_when_the_server_clock_jumps),
    };

    return cmocka_run_group_tests_name("clocks", tests, NULL, NULL);
}

int main(int argc, char **argv)
{
    if (argc < 3) {
        fprintf(stderr, "usage: test_database_clock mysql|postgresql SKEW_LIBRARY\n");
        return 2;
    }
    if (strcmp(argv[1], "--clock-child") == 0)
        return child_main(argc, argv);
    library = argv[2];
    return db_main(argc, argv, run_cases);
}
