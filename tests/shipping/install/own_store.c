/* SPDX-License-Identifier: MIT */
/*
 * An external program that registers the store of examples/store and uses it through the public API. Its argument is
 * the absolute path of a new table. It exits with 0 on success.
 */
#define _DEFAULT_SOURCE 1

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "table_store.h"

#define WAIT_MS 60000
#define PROCESSES 3
#define ROUNDS 20

#define NEED(condition)                                                                                                \
    do {                                                                                                               \
        if (!(condition)) {                                                                                            \
            fprintf(stderr, "own_store.c:%d: %s; last error: %s\n", __LINE__, #condition, err.text);                   \
            exit(1);                                                                                                   \
        }                                                                                                              \
    } while (0)

static hf_error    err;
static const char *path;

static int open_table(hf_client **client, const char *file, const char *query, int64_t timeout_ms)
{
    char url[4200];

    snprintf(url, sizeof url, "table://%s%s", file, query);
    return hf_open(client, url, HF_CLIENT_OPTIONS(.note = "own store", .server_timeout_ms = timeout_ms), &err);
}

static hf_client *new_client(void)
{
    hf_client *client;

    NEED(open_table(&client, path, "", WAIT_MS) == HF_OK);
    return client;
}

static hf_lock *new_mutex(hf_client *client, const char *name, int64_t lease_ms)
{
    hf_lock *lock;

    NEED(hf_mutex(&lock, client, name, HF_OPTIONS(.lease_ms = lease_ms), &err) == HF_OK);
    return lock;
}

static int64_t now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_BOOTTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void registering_adds_the_scheme(void)
{
    hf_store_ops built_in = table_store_ops;
    hf_client   *client;

    built_in.scheme = "redis";
    NEED(open_table(&client, path, "", 0) == HF_EINVALID);
    NEED(hf_store_register(&table_store_ops) == HF_OK);
    NEED(hf_store_register(&table_store_ops) == HF_EINVALID);
    NEED(hf_store_register(&built_in) == HF_EINVALID);
}

/* Otherwise sqlite3: is another name for sqlite:, which has readers. */
static void a_registered_scheme_is_no_alias(void)
{
    static hf_store_ops ops;
    hf_client          *client;
    hf_lock            *lock;
    char                url[4200];

    ops = table_store_ops;
    ops.scheme = "sqlite3";
    snprintf(url, sizeof url, "sqlite3://%s", path);
    NEED(hf_store_register(&ops) == HF_OK && hf_open(&client, url, NULL, &err) == HF_OK);
    NEED(hf_reader(&lock, client, "name", NULL, &err) == HF_EUNSUPPORTED);
    NEED(hf_close(client, WAIT_MS) == HF_OK);
}

static void refusals_reach_the_caller(void)
{
    hf_client *client;
    hf_lock   *lock;
    char       other[4100];
    FILE      *file;

    NEED(open_table(&client, path, "?mode=0600", 0) == HF_EINVALID && strstr(err.text, "table:///PATH") != NULL);
    snprintf(other, sizeof other, "%s.txt", path);
    NEED((file = fopen(other, "w")) != NULL && fputs("other data", file) >= 0 && fclose(file) == 0);
    NEED(open_table(&client, other, "", 0) == HF_EREFUSED && strstr(err.text, "not a table") != NULL);

    client = new_client();
    NEED(hf_reader(&lock, client, "name", NULL, &err) == HF_EUNSUPPORTED && strstr(err.text, "plain mutexes") != NULL);
    NEED(hf_close(client, WAIT_MS) == HF_OK);
}

/* The pause between the read and the write loses updates unless the lock excludes. */
static void count_under_the_lock(volatile int *counter)
{
    hf_client *client = new_client();
    hf_lock   *lock = new_mutex(client, "counter", 0);

    for (int i = 0; i < ROUNDS; i++) {
        NEED(hf_acquire(lock, WAIT_MS, NULL, &err) == HF_OK);
        int seen = *counter;
        usleep(1000);
        *counter = seen + 1;
        NEED(hf_release(lock, &err) == HF_OK);
    }
    _exit(0);
}

static void processes_exclude_each_other(void)
{
    int *counter = mmap(NULL, sizeof *counter, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    int  status;

    NEED(counter != MAP_FAILED);
    for (int i = 0; i < PROCESSES; i++)
        if (fork() == 0)
            count_under_the_lock(counter);
    for (int i = 0; i < PROCESSES; i++)
        NEED(wait(&status) > 0 && status == 0);
    NEED(*counter == PROCESSES * ROUNDS);
}

static void a_killed_holder_keeps_its_lease(void)
{
    int64_t    before_ms = now_ms();
    hf_client *client;
    hf_lock   *lock;
    int        status;

    if (fork() == 0) {
        NEED(hf_acquire(new_mutex(new_client(), "killed", 1000), WAIT_MS, NULL, &err) == HF_OK);
        raise(SIGKILL);
    }
    NEED(wait(&status) > 0 && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    client = new_client();
    lock = new_mutex(client, "killed", 0);
    NEED(hf_acquire(lock, WAIT_MS, NULL, &err) == HF_OK && now_ms() - before_ms >= 990);
    hf_free(lock);
    NEED(hf_close(client, WAIT_MS) == HF_OK);
}

static bool break_entry(const hf_entry *entry, void *client)
{
    int64_t removed;

    NEED(hf_break(client, "broken", entry->claim, &removed, &err) == HF_OK && removed == 1);
    return true;
}

/* The core adds stamps and epochs, and reports the loss. The store knows nothing of them. */
static void a_broken_lock_is_lost(void)
{
    hf_client *first = new_client(), *second;
    hf_lock   *mine = new_mutex(first, "broken", 0), *next;
    hf_grant   earlier, later;
    char       stamp[HF_STAMP_SIZE];

    NEED(open_table(&second, path, "?epoch=1", WAIT_MS) == HF_OK);
    next = new_mutex(second, "broken", 0);
    NEED(hf_acquire(mine, WAIT_MS, &earlier, &err) == HF_OK && hf_stamp(mine, stamp, &err) == HF_OK);
    NEED(hf_acquire(next, HF_NOWAIT, NULL, &err) == HF_BUSY && strcmp(err.holder.note, "own store") == 0);
    NEED(hf_list(second, "broken", break_entry, second, &err) == HF_OK);
    NEED(hf_acquire(next, HF_NOWAIT, &later, &err) == HF_OK && later.fence > earlier.fence);
    NEED(hf_release(mine, &err) == HF_LOST);
    hf_free(mine);
    hf_free(next);
    NEED(hf_close(first, WAIT_MS) == HF_OK && hf_close(second, WAIT_MS) == HF_OK);
}

/* With another clock than the core's, the store would give up at once or never. */
static void a_request_ends_at_its_deadline(void)
{
    hf_client *client;
    int        fd = open(path, O_RDWR);
    int64_t    before_ms;

    NEED(open_table(&client, path, "", 300) == HF_OK);
    NEED(flock(fd, LOCK_EX) == 0);
    before_ms = now_ms();
    NEED(hf_break(client, "name", NULL, NULL, &err) == HF_EUNREACHABLE && strstr(err.text, "file locked") != NULL);
    NEED(now_ms() - before_ms >= 290 && now_ms() - before_ms < WAIT_MS);
    close(fd);
    NEED(hf_close(client, WAIT_MS) == HF_OK);
}

int main(int argc, char **argv)
{
    if (argc != 2)
        return 2;
    path = argv[1];
    registering_adds_the_scheme();
    a_registered_scheme_is_no_alias();
    refusals_reach_the_caller();
    processes_exclude_each_other();
    a_killed_holder_keeps_its_lease();
    a_broken_lock_is_lost();
    a_request_ends_at_its_deadline();
    return 0;
}
