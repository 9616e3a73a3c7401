/* SPDX-License-Identifier: MIT */
/*
 * The program of ../queues.py: many waiters for one name, with the default lease.
 *
 *   peers_queue URL NAME KIND WAITERS CLIENTS
 *
 * It prints a line when the name is held, when the waiters have joined, when they have idled, and when each has had its
 * grant. After each line it waits for a line of input, so that the script can read the clocks.
 */
#include <err.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <holdfast.h>

#define CLIENTS_MAX 1000
#define WAITERS_MAX 100000
#define PERMITS 4
#define WAIT_MS 150000          /* also ends the whole program */
#define SERVER_TIMEOUT_MS 10000 /* repeated requests would distort the figures of a busy machine */
#define SETTLE_MS 1000
#define IDLE_MS 10000 /* each waiter renews its place once */

static const char *name, *kind;
static hf_client  *clients[CLIENTS_MAX];
static int         client_count, served;

static void check(int status, const hf_error *error)
{
    if (status != HF_OK)
        errx(1, "%s", error != NULL ? error->text : "cannot start a request");
}

static int64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* Number 0 is the first holder, which excludes all others. In a read-write lock, every fourth waiter writes. */
static hf_lock *new_lock(hf_client *client, int number)
{
    bool              counted = strstr(kind, "semaphore") != NULL;
    const hf_options *options = HF_OPTIONS(.owner = HF_OWNER_HANDLE, .fair = strstr(kind, "fair") != NULL,
                                           .weight = counted && number == 0 ? PERMITS : 0);
    hf_lock          *lock;
    hf_error          error;

    if (counted) {
        check(hf_semaphore(&lock, client, name, PERMITS, options, &error), &error);
    } else if (strstr(kind, "read-write") != NULL) {
        check((number % 4 == 0 ? hf_writer : hf_reader)(&lock, client, name, options, &error), &error);
    } else if (strstr(kind, "once") != NULL) {
        check(hf_once(&lock, client, name, NULL, options, &error), &error);
    } else {
        check(hf_mutex(&lock, client, name, options, &error), &error);
    }
    return lock;
}

static void on_released(hf_lock *lock, int status, const hf_grant *grant, const hf_error *error, void *arg)
{
    (void)lock, (void)grant, (void)arg;
    if (status != HF_EUNREACHABLE) /* the client delivers it later */
        check(status, error);
    served++;
}

static void on_granted(hf_lock *lock, int status, const hf_grant *grant, const hf_error *error, void *arg)
{
    (void)grant, (void)arg;
    check(status, error);
    check(hf_release_start(lock, on_released, NULL), NULL);
}

static void dispatch(int wait_ms)
{
    struct pollfd fds[CLIENTS_MAX];

    for (int i = 0; i < client_count; i++)
        fds[i] = (struct pollfd){.fd = hf_fd(clients[i]), .events = POLLIN};
    poll(fds, (nfds_t)client_count, wait_ms);
    for (int i = 0; i < client_count; i++)
        if (fds[i].revents != 0)
            hf_dispatch(clients[i]);
}

static void dispatch_for(int ms)
{
    for (int64_t until_ms = now_ms() + ms; ms > 0; ms = (int)(until_ms - now_ms()))
        dispatch(ms);
}

/* One at a time, so that neighbours belong to different clients. */
static void join(int number)
{
    hf_lock *lock = new_lock(clients[number % client_count], number);

    check(hf_acquire_start(lock, WAIT_MS, on_granted, NULL), NULL);
    for (int ms = 1; hf_wait_status(lock, NULL) != HF_BUSY; ms++)
        dispatch(ms);
}

static void report(const char *stage)
{
    puts(stage);
    fflush(stdout);
    if (getchar() == EOF)
        exit(1);
}

static int count_of(const char *text, int most)
{
    char *end;
    long  number = strtol(text, &end, 10);

    if (*end != '\0' || number < 1 || number > most)
        errx(64, "'%s' is not a number from 1 to %d", text, most);
    return (int)number;
}

static void run(int waiters)
{
    hf_lock *holder = new_lock(clients[0], 0);
    hf_error error;

    check(hf_acquire(holder, WAIT_MS, NULL, &error), &error);
    report("held");
    for (int i = 1; i <= waiters; i++)
        join(i);
    dispatch_for(SETTLE_MS);
    report("joined");
    dispatch_for(IDLE_MS);
    report("idled");
    check(hf_release(holder, &error), &error);
    while (served < waiters)
        dispatch(WAIT_MS);
    report("served");
}

int main(int argc, char **argv)
{
    hf_error error;

    if (argc != 6)
        errx(64, "usage: peers_queue URL NAME KIND WAITERS CLIENTS");
    alarm(WAIT_MS / 1000);
    name = argv[2];
    kind = argv[3];
    client_count = count_of(argv[5], CLIENTS_MAX);
    for (int i = 0; i < client_count; i++)
        check(hf_open(&clients[i], argv[1], HF_CLIENT_OPTIONS(.server_timeout_ms = SERVER_TIMEOUT_MS), &error), &error);
    run(count_of(argv[4], WAITERS_MAX));
    for (int i = 0; i < client_count; i++)
        hf_close(clients[i], WAIT_MS);
    return 0;
}
