/* SPDX-License-Identifier: MIT */
/*
 * The program of ../crowd.py: one client with very many names, and the library's defaults.
 *
 *   peers_crowd URL waiters COUNT PER_SECOND   COUNT waiters for as many names, which another client then releases;
 *                                              prints: FAILED_REQUESTS MEDIAN_US P99_US (of the hand-overs)
 *   peers_crowd URL held COUNT SECONDS         holds COUNT locks for that long, and closes the client;
 *                                              prints: REFUSED LOST STAYED
 */
#include <err.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <holdfast.h>

#define IN_FLIGHT 500
#define WAIT_MS 600000
#define SETTLE_US 12000000 /* the waiters back off, and renew their places once */
#define US_PER_S 1000000

typedef struct party {
    hf_client *client;
    hf_lock  **locks;
    int        answered, granted;
} party;

static party    holder, waiter;
static int      count;
static int64_t *times_us; /* by name: the start of its release, and then the time of its hand-over */

static int64_t now_us(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * US_PER_S + t.tv_nsec / 1000;
}

static void open_party(party *p, const char *url)
{
    char     name[32];
    hf_error error;

    if ((p->locks = calloc((size_t)count, sizeof(hf_lock *))) == NULL)
        err(1, "calloc");
    if (hf_open(&p->client, url, NULL, &error) != HF_OK)
        errx(1, "%s", error.text);
    for (int i = 0; i < count; i++) {
        snprintf(name, sizeof name, "crowd-%d", i);
        if (hf_mutex(&p->locks[i], p->client, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE), &error) != HF_OK)
            errx(1, "%s", error.text);
    }
}

static hf_snapshot stats_of(const party *p)
{
    hf_snapshot stats = {.size = sizeof stats};

    hf_stats(p->client, &stats);
    return stats;
}

static void dispatch(void)
{
    struct pollfd fds[] = {{.fd = hf_fd(holder.client), .events = POLLIN},
                           {.fd = waiter.client != NULL ? hf_fd(waiter.client) : -1, .events = POLLIN}};

    poll(fds, 2, 1);
    hf_dispatch(holder.client);
    if (waiter.client != NULL)
        hf_dispatch(waiter.client);
}

static void dispatch_until(int64_t until_us)
{
    while (now_us() < until_us)
        dispatch();
}

static void on_held(hf_lock *lock, int status, const hf_grant *grant, const hf_error *error, void *arg)
{
    (void)lock, (void)grant, (void)arg;
    if (status != HF_OK && holder.answered == holder.granted)
        warnx("%s", error->text);
    holder.answered++;
    holder.granted += status == HF_OK;
}

static void hold_all(const char *url)
{
    open_party(&holder, url);
    for (int i = 0; holder.answered < count; dispatch())
        for (; i < count && i < holder.answered + IN_FLIGHT; i++)
            holder.answered += hf_acquire_start(holder.locks[i], WAIT_MS, on_held, NULL) != HF_OK;
}

/* ---- Waiters ----------------------------------------------------------------------------------------------------- */

static void on_handed_over(hf_lock *lock, int status, const hf_grant *grant, const hf_error *error, void *time_us)
{
    (void)lock, (void)grant;
    if (status != HF_OK)
        errx(1, "%s", error->text);
    *(int64_t *)time_us = now_us() - *(int64_t *)time_us;
    waiter.granted++;
}

/* The client still delivers a release that has timed out in its queue, and the hand-over includes that delay. */
static void on_released(hf_lock *lock, int status, const hf_grant *grant, const hf_error *error, void *arg)
{
    (void)lock, (void)grant, (void)arg;
    if (status != HF_OK && status != HF_EUNREACHABLE)
        errx(1, "%s", error->text);
}

static int by_value(const void *a, const void *b)
{
    return (*(const int64_t *)a > *(const int64_t *)b) - (*(const int64_t *)a < *(const int64_t *)b);
}

static void measure_waiters(const char *url, int per_second)
{
    if ((times_us = calloc((size_t)count, sizeof *times_us)) == NULL)
        err(1, "calloc");
    hold_all(url);
    open_party(&waiter, url);
    for (int i = 0; i < count; i++)
        if (hf_acquire_start(waiter.locks[i], WAIT_MS, on_handed_over, &times_us[i]) != HF_OK)
            errx(1, "cannot start a wait");
    dispatch_until(now_us() + SETTLE_US);
    for (int64_t i = 0, began_us = now_us(); i < count; i++) {
        dispatch_until(began_us + i * US_PER_S / per_second);
        times_us[i] = now_us();
        if (hf_release_start(holder.locks[i], on_released, NULL) != HF_OK)
            errx(1, "cannot start a release");
    }
    while (waiter.granted < count)
        dispatch();
    qsort(times_us, (size_t)count, sizeof *times_us, by_value);
    printf("%lld %lld %lld\n", (long long)stats_of(&waiter).server_errors, (long long)times_us[count / 2],
           (long long)times_us[count - 1 - count / 100]);
    hf_close(waiter.client, WAIT_MS);
    hf_close(holder.client, WAIT_MS);
}

/* ---- Held locks -------------------------------------------------------------------------------------------------- */

static bool count_entry(const hf_entry *entry, void *stayed)
{
    (void)entry;
    ++*(int *)stayed;
    return true;
}

static void measure_held(const char *url, int seconds)
{
    hf_client *observer;
    hf_error   error;
    int        stayed = 0;

    hold_all(url);
    poll(NULL, 0, seconds * 1000);
    uint64_t lost = stats_of(&holder).lost;
    hf_close(holder.client, WAIT_MS);
    if (hf_open(&observer, url, NULL, &error) != HF_OK ||
        hf_list(observer, NULL, count_entry, &stayed, &error) != HF_OK)
        errx(1, "%s", error.text);
    printf("%d %lld %d\n", count - holder.granted, (long long)lost, stayed);
    hf_close(observer, WAIT_MS);
}

/* Returns 0 unless the text is a positive number. */
static int positive(const char *text)
{
    char *end;
    long  number = strtol(text, &end, 10);

    return *end == '\0' && number > 0 && number <= INT_MAX ? (int)number : 0;
}

int main(int argc, char **argv)
{
    int pace = argc == 5 ? positive(argv[4]) : 0;

    if (pace == 0 || (count = positive(argv[3])) == 0)
        errx(64, "usage: peers_crowd URL waiters COUNT PER_SECOND | URL held COUNT SECONDS");
    (strcmp(argv[2], "waiters") == 0 ? measure_waiters : measure_held)(argv[1], pace);
    return 0;
}
