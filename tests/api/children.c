/* SPDX-License-Identifier: MIT */
/*
 * Forked children that open their own client. These cases are separate from process.c because the sanitizers do not
 * work in a forked child.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <holdfast/store.h>

#include "suite.h"

/* The child's client is a different owner, with its own ids. */
static void a_forked_child_may_open_its_own_client(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *held = must_mutex(client, "child-own", NULL);
    int        wait_status;

    must_acquire(held, HF_NOWAIT);
    pid_t pid = fork();
    if (pid == 0) {
        hf_client *own;
        hf_lock   *lock;
        int        wanted = store_is("memory:") ? HF_OK : HF_BUSY; /* each process has its own memory store */
        alarm(20);
        if (hf_open(&own, test_url, CLIENT_OPTIONS(), NULL) != HF_OK ||
            hf_mutex(&lock, own, "child-own", NULL, NULL) != HF_OK)
            _exit(1);
        if (hf_acquire(lock, HF_NOWAIT, NULL, NULL) != wanted)
            _exit(2);
        hf_free(lock);
        _exit(hf_close(own, WAIT_MS) == HF_OK ? 0 : 3);
    }
    assert_true(waitpid(pid, &wait_status, 0) == pid);
    assert_true(WIFEXITED(wait_status));
    assert_int_equal(WEXITSTATUS(wait_status), 0);
    assert_claims(client, "child-own", 1, 0);
    must_release(held);
    assert_claims(client, NULL, 0, 0);
    hf_free(held);
    must_close(client);
}

/* Takes a permit and forks the next generation. No two generations may count as the same owner. */
static int generation(int left)
{
    hf_client *own;
    hf_lock   *lock;
    int        wait_status = 0;

    if (hf_open(&own, test_url, CLIENT_OPTIONS(), NULL) != HF_OK ||
        hf_semaphore(&lock, own, "generations", 9, NULL, NULL) != HF_OK)
        return 1;
    if (hf_acquire(lock, HF_NOWAIT, NULL, NULL) != HF_OK)
        return 2;
    if (left > 0) {
        pid_t pid = fork();
        if (pid == 0)
            _exit(generation(left - 1));
        if (waitpid(pid, &wait_status, 0) != pid)
            return 3;
    }
    if (hf_left(lock) <= 0 || hf_release(lock, NULL) != HF_OK)
        return 4;
    hf_free(lock);
    if (hf_close(own, WAIT_MS) != HF_OK)
        return 5;
    return WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : 6;
}

static void each_generation_of_children_is_another_owner(void **state)
{
    (void)state;
    assert_int_equal(generation(4), 0);
    hf_client *client = open_client();
    must_reach(client, "generations", 0, 0);
    must_close(client);
}

#define BUSY_FORKS 200

static atomic_bool stop;

static void *keep_locking(void *arg)
{
    hf_lock *lock = must_mutex(arg, "children-busy", NULL);

    while (!atomic_load(&stop)) {
        must_acquire(lock, 10000);
        must_release(lock);
    }
    hf_free(lock);
    return NULL;
}

static void *keep_opening(void *arg)
{
    (void)arg;
    while (!atomic_load(&stop)) {
        hf_client *client = open_client();
        hf_lock   *lock = must_mutex(client, "children-opening", NULL);
        must_acquire(lock, 10000);
        must_release(lock);
        hf_free(lock);
        must_close(client);
    }
    return NULL;
}

/* Opens a client, acquires, releases and closes. Returns the child's exit code. */
static int use_store_once(void)
{
    hf_client *own;
    hf_lock   *lock;
    hf_error   err;
    char       name[32];

    alarm(30);
    snprintf(name, sizeof(name), "children-%d", (int)getpid());
    if (hf_open(&own, test_url, CLIENT_OPTIONS(), &err) != HF_OK || hf_mutex(&lock, own, name, NULL, &err) != HF_OK ||
        hf_acquire(lock, HF_NOWAIT, NULL, &err) != HF_OK || hf_release(lock, &err) != HF_OK) {
        dprintf(STDERR_FILENO, "%s: %s\n", name, err.text);
        return 1;
    }
    hf_free(lock);
    return hf_close(own, WAIT_MS) == HF_OK ? 0 : 2;
}

/* At the fork, the parent's threads are using, opening or closing the store. Both the child and those threads must
 * keep working. */
static void children_of_a_busy_process_can_use_the_store(void **state)
{
    (void)state;
    hf_client *client = open_client();
    pthread_t  threads[4];
    int        wait_status, failed = 0;
    int        forks = store_is("zookeeper:") ? BUSY_FORKS / 4 : BUSY_FORKS; /* connecting is slow there */

    atomic_store(&stop, false);
    for (int i = 0; i < 4; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, i < 2 ? keep_locking : keep_opening, client), 0);
    for (int i = 0; i < forks; i++) {
        pid_t pid = fork();
        if (pid == 0)
            _exit(use_store_once());
        assert_true(waitpid(pid, &wait_status, 0) == pid);
        if (wait_status != 0)
            print_error("child %d has the wait status %#x\n", (int)pid, (unsigned)wait_status);
        failed += wait_status != 0;
    }
    atomic_store(&stop, true);
    for (int i = 0; i < 4; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(failed, 0);
    assert_claims(client, NULL, 0, 0);
    must_close(client);
}

static int open_unknown_store(void)
{
    hf_client *client;

    return hf_open(&client, "nowhere:", NULL, NULL) != HF_EINVALID;
}

static int never_opens(hf_store *store, const hf_url *url, hf_error *err)
{
    (void)store, (void)url, (void)err;
    return HF_EUNSUPPORTED;
}

static void never_closes(hf_store *store)
{
    (void)store;
}

static void never_begins(hf_store *store, hf_request *request)
{
    (void)store, (void)request;
}

static int64_t no_clock(hf_store *store)
{
    (void)store;
    return 0;
}

static const hf_store_ops unused_store = {.abi = HF_STORE_ABI,
                                          .scheme = "unused",
                                          .size = sizeof(hf_store),
                                          .open = never_opens,
                                          .close = never_closes,
                                          .begin = never_begins,
                                          .clock_us = no_clock};

static void *keep_looking_up(void *arg)
{
    while (!atomic_load(&stop))
        hf_store_register(&unused_store);
    return arg;
}

static void fork_beside(void *(*in_threads)(void *), int (*in_child)(void))
{
    pthread_t threads[2];
    int       wait_status = 0;

    atomic_store(&stop, false);
    for (int i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, in_threads, NULL), 0);
    for (int i = 0; i < BUSY_FORKS && wait_status == 0; i++) {
        pid_t pid = fork();
        if (pid == 0) {
            alarm(30);
            _exit(in_child());
        }
        assert_true(waitpid(pid, &wait_status, 0) == pid);
    }
    atomic_store(&stop, true);
    for (int i = 0; i < 2; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(wait_status, 0);
}

/* An open and a registration both look their scheme up. A registration does nothing else, so some forks come in the
 * middle of that. */
static void a_child_may_open_while_its_parent_looks_up_a_store(void **state)
{
    (void)state;
    fork_beside(keep_looking_up, open_unknown_store);
}

/* Before they refuse it, SQLite looks up the group, and libpq the user. */
static int open_wrong_url(void)
{
    hf_client *client;
    char       url[HF_URL_SIZE];

    snprintf(url, sizeof(url), "%s%cmode=0660&group=no-such-group", test_url,
             strchr(test_url, '?') != NULL ? '&' : '?');
    return hf_open(&client, url, NULL, NULL) != HF_EINVALID;
}

static void *keep_opening_wrong_url(void *arg)
{
    while (!atomic_load(&stop)) {
        open_wrong_url();
        usleep(100); /* a mutex is not fair to fork() */
    }
    return arg;
}

static void a_child_may_open_while_its_parent_reads_a_url(void **state)
{
    (void)state;
    fork_beside(keep_opening_wrong_url, open_wrong_url);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(a_forked_child_may_open_its_own_client),
    QUEUE_CASE(each_generation_of_children_is_another_owner),
    cmocka_unit_test(children_of_a_busy_process_can_use_the_store),
    cmocka_unit_test(a_child_may_open_while_its_parent_looks_up_a_store),
    cmocka_unit_test(a_child_may_open_while_its_parent_reads_a_url),
};
API_GROUP(group_children, "children", tests);
