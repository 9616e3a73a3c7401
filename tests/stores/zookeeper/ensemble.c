/* SPDX-License-Identifier: MIT */
/*
 * Mutual exclusion on an ensemble of three under faults. The test kills and restarts the leader and freezes servers.
 * It partitions clients for less and for more than their session timeout, suspends them, and closes their sessions
 * from outside. The client processes compete for one name. On a common clock they log when each grant was valid and
 * when a loss was reported. Grants must not overlap, fences must rise, and no node may remain.
 *
 * Closing a session from outside is like breaking a lock: the server does not wait for a timeout. The holder must
 * learn of it soon, but the next holder may enter first. That excuses only a grant of the closed session, and only
 * from the moment of the close.
 *
 * The torture suite covers all kinds of lock, but nearly all its grants are short. Here one grant in eight outlasts
 * the session's validity. So partitions end grants as well as waits, and a loss that is reported late is detected.
 *
 * Usage: test_zookeeper-ensemble [SECONDS [PROCESSES]]. The long run is "600 8".
 */
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "fixture.h"

#define WORKERS_MAX 8
#define SESSION_MS 3000
#define STALL_US 200000 /* a longer gap means that the process did not run */
#define NAME "turns"
#define CLOSED_LOG "closed" /* the sessions that were closed from outside, and when */

/* ---- a client process ---- */

static int          log_fd = -1, holder_fd = -1;
static char         number_text;
static atomic_bool  expire_wanted, stopping;
static atomic_llong lost_us;

static void on_signal(int signal)
{
    if (signal == SIGUSR1)
        atomic_store(&expire_wanted, true);
}

static void on_lost(hf_lock *lock, void *arg)
{
    (void)lock;
    (void)arg;
    atomic_store(&lost_us, now_us());
}

typedef struct expirer {
    hf_client *client;
    int        port;
} expirer;

static void close_session(const expirer *e)
{
    long long from_us = now_us(), session = raw_expire(e->client, e->port);
    FILE     *f = fopen(CLOSED_LOG, "ae");

    fprintf(f, "%lld %lld\n", session, from_us);
    fclose(f);
}

static void *keep_expiring(void *arg)
{
    expirer *e = arg;

    while (!atomic_load(&stopping)) {
        sleep_ms(20);
        if (atomic_exchange(&expire_wanted, false))
            close_session(e);
    }
    return NULL;
}

/* Holds the lock, and returns the last time at which the grant was valid. The clock is read before hf_left(). Sets
 * *stalled if the process was suspended: it could not be notified then, but finds hf_left() at 0 afterwards. */
static int64_t hold(hf_lock *lock, int64_t for_ms, bool *stalled)
{
    int64_t last_us = now_us(), until_us = last_us + for_ms * 1000;

    *stalled = false;
    for (;;) {
        int64_t at_us = now_us();
        *stalled = *stalled || at_us - last_us > STALL_US;
        if (hf_left(lock) <= 0)
            return last_us;
        last_us = at_us;
        if (at_us >= until_us)
            return last_us;
        sleep_us(300);
    }
}

static void run_round(hf_client *client, hf_lock *lock, uint64_t *rng)
{
    hf_grant grant;
    char     line[160];
    int64_t  entered_us, last_us, ended_us, session;
    int      len, status;
    bool     stalled;

    if (hf_acquire(lock, 2000, &grant, NULL) != HF_OK)
        return;
    entered_us = now_us();
    session = raw_session_of_grant(client);
    if (session == 0 || hf_left(lock) == 0) { /* stalled since the grant, so entered_us lies outside of it */
        hf_release(lock, NULL);
        return;
    }
    atomic_store(&lost_us, 0);
    if (pwrite(holder_fd, &number_text, 1, 0) != 1) /* lets faults target the holder */
        _exit(3);
    last_us = hold(lock, rng_below(rng, 8) == 0 ? 2500 : rng_below(rng, 30), &stalled);
    ended_us = now_us();
    status = hf_release(lock, NULL);
    /* The release cancels the callback, so only a stall lets it run that much later. */
    stalled = stalled || ended_us - last_us > STALL_US || atomic_load(&lost_us) - ended_us > STALL_US;
    len =
        snprintf(line, sizeof line, "%lld %lld %lld %lld %d %lld\n", (long long)entered_us, (long long)last_us,
                 (long long)grant.fence, (long long)(stalled ? 0 : atomic_load(&lost_us)), status, (long long)session);
    if (write(log_fd, line, (size_t)len) != len)
        _exit(3);
}

static int run_worker(const char *url, const char *log, int port)
{
    uint64_t   rng = (uint64_t)getpid() * 7919;
    hf_client *client = NULL;
    hf_lock   *lock;
    expirer    e;
    pthread_t  thread;

    signal(SIGUSR1, on_signal);
    zoo_set_debug_level(0);
    for (int tries = 0; tries < 5 && client == NULL; tries++) /* a new ensemble is slow on a busy machine */
        hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 4000), NULL);
    if (hf_mutex(&lock, client, NAME, HF_OPTIONS(.lost = on_lost), NULL) != HF_OK)
        return 3;
    log_fd = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600); /* shows the test that the client is open */
    number_text = log[strlen(log) - 1];
    holder_fd = open("holder", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    e = (expirer){client, port};
    pthread_create(&thread, NULL, keep_expiring, &e);
    while (getppid() != 1 && access(log, F_OK) == 0 && access("stop", F_OK) != 0)
        run_round(client, lock, &rng);
    atomic_store(&stopping, true);
    pthread_join(thread, NULL);
    hf_free(lock);
    return hf_close(client, 8000) == HF_OK ? 0 : 4;
}

/* ---- the test ---- */

typedef struct worker {
    pid_t  pid;
    proxy *proxies[ZK_ENSEMBLE_SIZE];
    char   log[40];
} worker;

static zk_server servers[ZK_ENSEMBLE_SIZE];
static worker    workers[WORKERS_MAX];
static int       worker_count = 4, seconds = 15, faults;
static uint64_t  rng = 42;

static void worker_start(worker *w, int number, const char *self)
{
    char  url[300], port[16];
    pid_t parent = getpid();

    snprintf(w->log, sizeof w->log, "log-%d", number);
    unlink(w->log);
    for (int i = 0; i < ZK_ENSEMBLE_SIZE; i++)
        w->proxies[i] = start_proxy(servers[i].port);
    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d/faults?session=%dms",
             proxy_port(w->proxies[0]), proxy_port(w->proxies[1]), proxy_port(w->proxies[2]), SESSION_MS);
    snprintf(port, sizeof port, "%d", servers[number % ZK_ENSEMBLE_SIZE].port);
    w->pid = fork();
    if (w->pid != 0)
        return;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(1);
    execl(self, self, "worker", url, w->log, port, (char *)NULL);
    _exit(127);
}

static int find_leader(void)
{
    char answer[2048];

    for (int i = 0; i < ZK_ENSEMBLE_SIZE; i++)
        if (zk_server_query(&servers[i], "srvr", answer, sizeof answer) && strstr(answer, "Mode: leader") != NULL)
            return i;
    return 0;
}

static void cut_off(worker *w, bool off)
{
    for (int i = 0; i < ZK_ENSEMBLE_SIZE; i++)
        (off ? net_partition : net_heal)(w->proxies[i]);
}

/* Chooses the holder half of the time. */
static worker *choose(void)
{
    char number = '0';
    int  fd = open("holder", O_RDONLY | O_CLOEXEC);

    if (fd >= 0 && pread(fd, &number, 1, 0) != 1)
        number = '0';
    if (fd >= 0)
        close(fd);
    return &workers[rng_below(&rng, 2) == 0 ? number - '0' : rng_below(&rng, worker_count)];
}

static void inject_fault(void)
{
    worker *w = choose();
    int     which = (int)rng_below(&rng, 6), s;

    faults++;
    switch (which) {
    case 0:
        s = find_leader();
        zk_server_kill(&servers[s]);
        sleep_ms(rng_below(&rng, 1000));
        assert_true(zk_server_restart(&servers[s]));
        break;
    case 1:
        s = (int)rng_below(&rng, ZK_ENSEMBLE_SIZE);
        zk_server_freeze(&servers[s]);
        sleep_ms(200 + rng_below(&rng, 2500));
        zk_server_thaw(&servers[s]);
        break;
    case 2:
        cut_off(w, true);
        sleep_ms(200 + rng_below(&rng, SESSION_MS / 2));
        cut_off(w, false);
        break;
    case 3:
        cut_off(w, true);
        sleep_ms(SESSION_MS + rng_below(&rng, 2000));
        cut_off(w, false);
        break;
    case 4:
        kill(w->pid, SIGSTOP);
        sleep_ms(rng_below(&rng, 2 * SESSION_MS));
        kill(w->pid, SIGCONT);
        break;
    default:
        kill(w->pid, SIGUSR1);
        break;
    }
    sleep_ms(rng_below(&rng, 1500));
}

typedef struct grant_record {
    long long entered_us, last_us, fence, lost_us, session;
    int       status, worker;
} grant_record;

static grant_record *grants;
static size_t        grant_count;

static void read_log(int number)
{
    FILE        *f = fopen(workers[number].log, "re");
    grant_record t = {.worker = number};

    assert_non_null(f);
    while (fscanf(f, "%lld %lld %lld %lld %d %lld", &t.entered_us, &t.last_us, &t.fence, &t.lost_us, &t.status,
                  &t.session) == 6) {
        grants = realloc(grants, (grant_count + 1) * sizeof *grants);
        grants[grant_count++] = t;
    }
    fclose(f);
}

static int by_fence(const void *a, const void *b)
{
    const grant_record *x = a, *y = b;

    return x->fence < y->fence ? -1 : x->fence > y->fence;
}

static bool was_closed_before(long long session, long long at_us)
{
    FILE     *f = fopen(CLOSED_LOG, "re");
    long long closed, from_us;
    bool      found = false;

    assert_non_null(f);
    while (!found && fscanf(f, "%lld %lld", &closed, &from_us) == 2)
        found = closed == session && from_us < at_us;
    fclose(f);
    return found;
}

static void verify_grants(void)
{
    int       overlaps = 0, late = 0, unordered = 0, lost = 0, by_force = 0, entries[WORKERS_MAX] = {0};
    long long slowest_us = 0;
    long long next_us = INT64_MAX; /* the first entry of any grant with a higher fence */

    qsort(grants, grant_count, sizeof *grants, by_fence);
    for (size_t i = grant_count; i-- > 0;) {
        const grant_record *grant = &grants[i];
        entries[grant->worker]++;
        lost += grant->status == HF_LOST;
        unordered += i > 0 && grant->fence == grants[i - 1].fence;
        if (grant->status != HF_OK && was_closed_before(grant->session, next_us)) {
            by_force++;
            if (grant->last_us - next_us > slowest_us)
                slowest_us = grant->last_us - next_us;
        } else {
            overlaps += grant->last_us > next_us;
            unordered += grant->entered_us > next_us;
            late += grant->lost_us > next_us;
        }
        if (grant->entered_us < next_us)
            next_us = grant->entered_us;
    }
    printf("%d faults, %zu grants, %d lost, %d overlaps, %d fences out of order, %d losses reported late\n", faults,
           grant_count, lost, overlaps, unordered, late);
    printf("%d losses were forced; the slowest was noticed %lld ms after the next grant\n", by_force,
           slowest_us / 1000);
    for (int i = 0; i < worker_count; i++)
        assert_true(entries[i] > 0);
    assert_int_equal(overlaps, 0);
    assert_int_equal(unordered, 0);
    assert_int_equal(late, 0);
    assert_true(slowest_us < 3000000);
}

static const char *self;

static void exclusion_under_faults(void **state)
{
    (void)state;
    char        here[3000], dir[3100];
    zhandle_t  *inspector;
    struct stat log;
    int         wait_status;

    assert_non_null(getcwd(here, sizeof here));
    snprintf(dir, sizeof dir, "%s/ensemble", here);
    unlink("stop");
    fclose(fopen(CLOSED_LOG, "we"));
    assert_true(zk_ensemble_start(servers, dir, 200, ""));
    for (int i = 0; i < worker_count; i++)
        worker_start(&workers[i], i, self);
    for (int i = 0; i < worker_count; i++)
        assert_eventually(stat(workers[i].log, &log) == 0);
    for (int64_t until = now_ms() + seconds * 1000; now_ms() < until;)
        inject_fault();
    for (int i = 0; i < worker_count; i++)
        assert_eventually(stat(workers[i].log, &log) == 0 && log.st_size > 0);
    fclose(fopen("stop", "we"));
    for (int i = 0; i < worker_count; i++) {
        waitpid(workers[i].pid, &wait_status, 0);
        assert_true(WIFEXITED(wait_status));
        assert_in_range(WEXITSTATUS(wait_status), 0, 4);
        read_log(i);
    }
    verify_grants();
    inspector = raw_open(servers[find_leader()].port, 20000, NULL);
    assert_non_null(inspector);
    assert_true(raw_await_count(inspector, "/faults/" NAME, 0));
    zookeeper_close(inspector);
    for (int i = 0; i < worker_count; i++)
        for (int k = 0; k < ZK_ENSEMBLE_SIZE; k++)
            proxy_end(workers[i].proxies[k]);
    for (int i = 0; i < ZK_ENSEMBLE_SIZE; i++)
        zk_server_stop(&servers[i]);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(exclusion_under_faults)};

    if (argc == 5 && strcmp(argv[1], "worker") == 0)
        return run_worker(argv[2], argv[3], atoi(argv[4]));
    self = argv[0];
    zoo_set_debug_level(0);
    if (argc > 1)
        seconds = atoi(argv[1]);
    if (argc > 2 && atoi(argv[2]) <= WORKERS_MAX)
        worker_count = atoi(argv[2]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
