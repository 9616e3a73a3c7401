/* SPDX-License-Identifier: MIT */
/*
 * The cost of waiting: 50 processes wait for a held mutex, for a minute with --full. During that time the benchmark
 * counts each waiter's attempts (hf_stats) and its wake-ups (the voluntary context switches of its threads).
 */
#include <dirent.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench.h"

#define WAITERS 50
#define SETTLE_S 2
#define SECONDS 8
#define FULL 60
#define WATCHDOG_MS 30000

typedef struct waiter {
    pid_t   pid;
    int     request_fd, reply_fd; /* pipes to its reporting thread */
    int64_t woken_before;
} waiter;

typedef struct report {
    uint64_t attempts, notifications, renewals;
} report;

typedef struct reporter {
    hf_client *client;
    int        request_fd, reply_fd;
} reporter;

/* Sends the waiter's statistics on request. It blocks in between, so it adds no wake-ups. */
static void *report_run(void *arg)
{
    reporter *r = arg;
    char      byte;

    while (read(r->request_fd, &byte, 1) == 1) {
        hf_snapshot s = {.size = sizeof(s)};
        report      out;
        hf_stats(r->client, &s);
        out = (report){.attempts = s.attempts, .notifications = s.news, .renewals = s.renewals};
        if (write(r->reply_fd, &out, sizeof(out)) != (ssize_t)sizeof(out))
            break;
    }
    return NULL;
}

static int waiter_main(const bench_options *options, int request_fd, int reply_fd)
{
    hf_client *client = bench_open(options, HF_CLIENT_OPTIONS(.watchdog_ms = WATCHDOG_MS));
    hf_lock   *lock = bench_mutex(client, "wait", NULL);
    reporter   r = {.client = client, .request_fd = request_fd, .reply_fd = reply_fd};
    pthread_t  thread;
    hf_error   err;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    pthread_create(&thread, NULL, report_run, &r);
    bench_must(hf_acquire(lock, HF_FOREVER, NULL, &err), &err, "acquire");
    bench_must(hf_release(lock, &err), &err, "release");
    hf_free(lock);
    pthread_join(thread, NULL); /* ends when the parent closes the pipe */
    bench_must(hf_close(client, 1000), NULL, "close");
    return 0;
}

static waiter waiter_start(const bench_options *options)
{
    int    down[2], up[2];
    waiter w = {0};

    if (pipe(down) != 0 || pipe(up) != 0) {
        perror("pipe");
        exit(1);
    }
    if ((w.pid = fork()) == 0) {
        close(down[1]);
        close(up[0]);
        for (int fd = 3; fd < 1024; fd++) /* inherited pipe ends would keep earlier waiters from seeing EOF */
            if (fd != down[0] && fd != up[1])
                close(fd);
        _exit(waiter_main(options, down[0], up[1]));
    }
    close(down[0]);
    close(up[1]);
    w.request_fd = down[1];
    w.reply_fd = up[0];
    return w;
}

static report waiter_report(const waiter *w)
{
    report r = {0};

    if (write(w->request_fd, "?", 1) != 1 || read(w->reply_fd, &r, sizeof(r)) != (ssize_t)sizeof(r))
        fprintf(stderr, "bench waiters: a waiter did not answer\n");
    return r;
}

/* Returns the voluntary context switches of all threads of a process. */
static int64_t woken(pid_t pid)
{
    char    path[PATH_MAX], line[256];
    int64_t sum = 0;

    snprintf(path, sizeof(path), "/proc/%d/task", (int)pid);
    DIR *dir = opendir(path);
    for (struct dirent *e; dir && (e = readdir(dir));) {
        long long n;
        snprintf(path, sizeof(path), "/proc/%d/task/%.32s/status", (int)pid, e->d_name);
        FILE *file = e->d_name[0] == '.' ? NULL : fopen(path, "re");
        while (file && fgets(line, sizeof(line), file))
            if (sscanf(line, "voluntary_ctxt_switches: %lld", &n) == 1)
                sum += n;
        if (file)
            fclose(file);
    }
    if (dir)
        closedir(dir);
    return sum;
}

static bool entry_count(const hf_entry *entry, void *arg)
{
    *(int *)arg += !entry->held;
    return true;
}

static void wait_for_all(hf_client *client)
{
    int64_t until_us = bench_now_us() + 30000000;

    for (int waiting = 0; waiting < WAITERS && bench_now_us() < until_us; bench_sleep_us(20000)) {
        waiting = 0;
        bench_must(hf_list(client, "wait", entry_count, &waiting, NULL), NULL, "list");
    }
    bench_sleep_us(SETTLE_S * 1000000);
}

static void print(int seconds, const double *attempts, const double *wakes, double notifications)
{
    double a[WAITERS], w[WAITERS];
    char   text[64], target[64];
    double allowed = 1 + (double)seconds * 1000 / ((double)WATCHDOG_MS / 3);

    memcpy(a, attempts, sizeof(a));
    memcpy(w, wakes, sizeof(w));
    printf("%d processes wait on sqlite while the holder holds for %d s; lease %d s\n", WAITERS, seconds,
           WATCHDOG_MS / 1000);
    snprintf(text, sizeof(text), "%.0f", bench_quantile(a, WAITERS, 1));
    snprintf(target, sizeof(target), "<= %.0f", allowed);
    bench_row("attempts per waiter, maximum", text, target, bench_quantile(a, WAITERS, 1) <= allowed);
    snprintf(text, sizeof(text), "%.0f", bench_quantile(a, WAITERS, 0.5));
    bench_row("attempts per waiter, median", text, NULL, true);
    snprintf(text, sizeof(text), "%.0f", notifications);
    bench_row("notifications received by all waiters", text, NULL, true);
    snprintf(text, sizeof(text), "%.3f /s", bench_quantile(w, WAITERS, 1) / seconds);
    bench_row("wake-ups of all threads of a waiter, maximum", text, "< 1 /s",
              bench_quantile(w, WAITERS, 1) / seconds < 1);
    snprintf(text, sizeof(text), "%.3f /s", bench_quantile(w, WAITERS, 0.5) / seconds);
    bench_row("wake-ups of all threads of a waiter, median", text, NULL, true);
}

int bench_waiters(const bench_options *options)
{
    waiter all[WAITERS];
    report before[WAITERS];
    double attempts[WAITERS], wakes[WAITERS], notifications = 0;
    int    seconds = options->full ? FULL : SECONDS, failed = 0;
    char   text[64];

    /* Fork the holder and the waiters before this process opens a client. */
    hf_client *client;
    hf_lock   *lock;
    int        release_pipe[2];
    if (pipe(release_pipe) != 0)
        return 1;
    pid_t holder = fork();
    if (holder == 0) {
        char byte;
        close(release_pipe[1]);
        client = bench_open(options, NULL);
        lock = bench_mutex(client, "wait", NULL);
        bench_must(hf_acquire(lock, HF_NOWAIT, NULL, NULL), NULL, "acquire");
        if (read(release_pipe[0], &byte, 1) < 0)
            _exit(1);
        bench_must(hf_release(lock, NULL), NULL, "release");
        hf_free(lock);
        _exit(hf_close(client, 1000));
    }
    close(release_pipe[0]);
    bench_sleep_us(300000);
    for (int i = 0; i < WAITERS; i++)
        all[i] = waiter_start(options);
    client = bench_open(options, NULL);
    wait_for_all(client);
    for (int i = 0; i < WAITERS; i++)
        before[i] = waiter_report(&all[i]);
    bench_sleep_us(200000);
    for (int i = 0; i < WAITERS; i++)
        all[i].woken_before = woken(all[i].pid);
    bench_sleep_us((int64_t)seconds * 1000000);
    for (int i = 0; i < WAITERS; i++)
        wakes[i] = (double)(woken(all[i].pid) - all[i].woken_before);
    for (int i = 0; i < WAITERS; i++) {
        report r = waiter_report(&all[i]);
        attempts[i] = (double)(r.attempts - before[i].attempts);
        notifications += (double)(r.notifications - before[i].notifications);
    }
    int64_t from_us = bench_now_us();
    close(release_pipe[1]); /* the holder releases, and the waiters acquire one by one */
    waitpid(holder, &failed, 0);
    for (int i = 0; i < WAITERS; i++)
        close(all[i].request_fd);
    for (int i = 0; i < WAITERS; i++) {
        int status;
        waitpid(all[i].pid, &status, 0);
        failed |= status;
        close(all[i].reply_fd);
    }
    print(seconds, attempts, wakes, notifications);
    snprintf(text, sizeof(text), "%.1f ms", (double)(bench_now_us() - from_us) / 1000);
    bench_row("from the release until all waiters had finished", text, NULL, true);
    bench_must(hf_close(client, 1000), NULL, "close");
    return failed != 0;
}
