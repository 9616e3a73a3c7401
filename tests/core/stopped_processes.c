/* SPDX-License-Identifier: MIT */
/*
 * Processes that are stopped for longer than their lease. When continued, they see the loss at once and do not
 * disturb the next holder. The optional argument is the store's URL; the default is sqlite:.
 */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/child.h"

static void count_loss(hf_lock *lock, void *arg)
{
    (void)lock;
    __atomic_add_fetch((int *)arg, 1, __ATOMIC_RELEASE);
}

static void await_stop(const child *c)
{
    int how;

    assert_int_equal(waitpid(c->pid, &how, WUNTRACED), c->pid);
    assert_true(WIFSTOPPED(how));
}

typedef struct stopped {
    const char *name;
    int64_t     lease_ms; /* 0: the watchdog's */
    int64_t     watchdog_ms;
} stopped;

/* Acquires without waiting. Prints any error, because only the status reaches the parent. */
static int try_once(hf_lock *lock)
{
    hf_error err;
    int      status = hf_acquire(lock, HF_NOWAIT, NULL, &err);

    if (status < 0)
        fprintf(stderr, "child: %s\n", err.text);
    return status;
}

/* The child stops itself, so that hf_left() is its first call after SIGCONT. */
static int hold_through_a_stop(child *self, const void *arg)
{
    const stopped *s = arg;
    int            lost = 0;
    hf_options     o = {.size = sizeof(o), .lease_ms = s->lease_ms, .lost = count_loss, .lost_arg = &lost};
    hf_client     *client = child_open(HF_CLIENT_OPTIONS(.watchdog_ms = s->watchdog_ms));
    hf_lock       *lock = child_mutex(client, s->name, &o);
    int            fd = hf_lost_fd(lock);

    child_send(self, try_once(lock));
    child_receive(self);
    raise(SIGSTOP);
    child_send(self, hf_left(lock));
    child_send(self, hf_renew(lock, 0, NULL));
    child_send(self, try_once(lock));
    struct pollfd p = {.fd = fd, .events = POLLIN};
    child_send(self, poll(&p, 1, 1000));
    /* The release would cancel a callback that has not begun. */
    for (int i = 0; i < 20000 && __atomic_load_n(&lost, __ATOMIC_ACQUIRE) == 0; i++)
        sleep_ms(1);
    child_send(self, hf_release(lock, NULL));
    child_send(self, hf_release(lock, NULL));
    child_send(self, __atomic_load_n(&lost, __ATOMIC_ACQUIRE));
    child_send(self, try_once(lock));
    hf_free(lock);
    return hf_close(client, 1000);
}

static void stopped_beyond_the_lease(const stopped *s)
{
    int64_t from_us = now_us();
    child   holder = child_start(hold_through_a_stop, s);

    assert_int_equal(child_receive(&holder), HF_OK);
    child_send(&holder, 0);
    await_stop(&holder);

    hf_client *client = must_open();
    hf_lock   *lock = must_mutex(client, s->name, NULL);
    hf_grant   grant = must_acquire(lock, 10000); /* granted when the child's lease ends */
    assert_true(now_us() - from_us > (s->lease_ms + s->watchdog_ms) * 900);
    seen_claim before = must_list(client, s->name)->of[0];
    assert_true(before.fence == grant.fence);

    child_signal(&holder, SIGCONT);
    assert_int_equal(child_receive(&holder), 0);       /* its first hf_left */
    assert_int_equal(child_receive(&holder), HF_LOST); /* renew */
    assert_int_equal(child_receive(&holder), HF_LOST); /* acquire: release it first */
    assert_int_equal(child_receive(&holder), 1);       /* the descriptor is readable */
    assert_int_equal(child_receive(&holder), HF_LOST); /* release */
    assert_int_equal(child_receive(&holder), HF_NOT_OWNER);
    assert_int_equal(child_receive(&holder), 1);       /* the callback, once */
    assert_int_equal(child_receive(&holder), HF_BUSY); /* the successor has it */
    assert_int_equal(child_end(&holder), 0);

    const seen_claims *seen = must_list(client, s->name);
    assert_int_equal(seen->total, 1);
    assert_true(seen->of[0].fence == before.fence);
    assert_string_equal(seen->of[0].claim, before.claim);
    assert_true(hf_left(lock) > 0);
    must_release(lock);
    must_hold(client, NULL, 0, 0);
    hf_free(lock);
    must_close(client);
}

static void a_stopped_holder_loses_a_fixed_lease(void **state)
{
    (void)state;
    stopped_beyond_the_lease(&(stopped){.name = "fixed", .lease_ms = 500});
}

static void a_stopped_holder_loses_a_renewed_lease(void **state)
{
    (void)state;
    stopped_beyond_the_lease(&(stopped){.name = "renewed", .watchdog_ms = 2000});
}

/* The grant is lost even though no other client took the name. The holder can then acquire it again. */
static void a_stopped_holder_loses_an_uncontended_lock(void **state)
{
    (void)state;
    static const stopped s = {.name = "alone", .watchdog_ms = 400};
    child                holder = child_start(hold_through_a_stop, &s);

    assert_int_equal(child_receive(&holder), HF_OK);
    child_send(&holder, 0);
    await_stop(&holder);
    sleep_ms(900);
    child_signal(&holder, SIGCONT);
    assert_int_equal(child_receive(&holder), 0);
    assert_int_equal(child_receive(&holder), HF_LOST);
    assert_int_equal(child_receive(&holder), HF_LOST);
    assert_int_equal(child_receive(&holder), 1);
    assert_int_equal(child_receive(&holder), HF_LOST);
    assert_int_equal(child_receive(&holder), HF_NOT_OWNER);
    assert_int_equal(child_receive(&holder), 1);
    assert_int_equal(child_receive(&holder), HF_OK); /* the new acquire */
    assert_int_equal(child_end(&holder), 0);
    hf_client *client = must_open();
    must_hold(client, NULL, 0, 0);
    must_close(client);
}

static int hold_and_report(child *self, const void *arg)
{
    hf_client *client = child_open(HF_CLIENT_OPTIONS(.watchdog_ms = 4500));
    hf_lock   *lock = child_mutex(client, arg, NULL);

    child_send(self, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    child_receive(self);
    child_send(self, hf_left(lock));
    child_send(self, hf_release(lock, NULL));
    hf_free(lock);
    return hf_close(client, 1000);
}

static void a_stop_shorter_than_the_lease_is_no_loss(void **state)
{
    (void)state;
    child holder = child_start(hold_and_report, "short");

    assert_int_equal(child_receive(&holder), HF_OK);
    for (int i = 0; i < 3; i++) {
        child_signal(&holder, SIGSTOP);
        sleep_ms(500);
        child_signal(&holder, SIGCONT);
        sleep_ms(150);
    }
    child_send(&holder, 0);
    assert_true(child_receive(&holder) > 0);
    assert_int_equal(child_receive(&holder), HF_OK);
    assert_int_equal(child_end(&holder), 0);
}

static bool ignore_entry(const hf_entry *entry, void *arg)
{
    (void)entry;
    (void)arg;
    return true;
}

typedef struct stopper {
    child     *self;
    hf_client *client;
} stopper;

/* Stops the child on the parent's request. hf_list() first waits for the waiter's request to end, because a process
 * that is stopped inside a transaction would block the whole store. */
static void *stop_between_requests(void *arg)
{
    stopper *s = arg;

    child_receive(s->self);
    hf_list(s->client, NULL, ignore_entry, NULL, NULL);
    raise(SIGSTOP);
    return NULL;
}

static int wait_through_a_stop(child *self, const void *arg)
{
    hf_client *client = child_open(HF_CLIENT_OPTIONS(.watchdog_ms = 2000));
    hf_lock   *lock = child_mutex(client, arg, HF_OPTIONS(.fair = true));
    hf_grant   grant;
    stopper    stop = {self, client};
    pthread_t  thread;

    child_receive(self);
    if (pthread_create(&thread, NULL, stop_between_requests, &stop) != 0)
        return 1;
    child_send(self, 1);
    int status = hf_acquire(lock, HF_FOREVER, &grant, NULL);
    pthread_join(thread, NULL);
    child_send(self, status);
    child_send(self, status == HF_OK ? grant.left_ms : 0);
    child_send(self, status == HF_OK ? grant.fence : 0);
    child_receive(self);
    child_send(self, hf_release(lock, NULL));
    hf_free(lock);
    return hf_close(client, 1000);
}

/* The waiter gets a new lease, and queues behind clients that came meanwhile. */
static void a_waiter_stopped_beyond_its_lease_queues_again(void **state)
{
    (void)state;
    child      waiter = child_start(wait_through_a_stop, "waiter");
    hf_client *client = must_open();
    hf_lock   *lock = must_mutex(client, "waiter", HF_OPTIONS(.fair = true));

    must_acquire(lock, HF_NOWAIT);
    child_send(&waiter, 0); /* the child starts to acquire */
    assert_int_equal(child_receive(&waiter), 1);
    must_reach(client, "waiter", 1, 1);
    child_send(&waiter, 0);
    await_stop(&waiter);
    sleep_ms(2100); /* its place in the queue expires */
    must_release(lock);
    hf_grant grant = must_acquire(lock, 10000); /* the expired waiter does not block the name */
    child_signal(&waiter, SIGCONT);
    must_reach(client, "waiter", 1, 1);
    seen_claim held = must_list(client, "waiter")->of[0];
    assert_true(held.fence == grant.fence);
    sleep_ms(100);
    must_release(lock);
    assert_int_equal(child_receive(&waiter), HF_OK);
    int64_t left_ms = child_receive(&waiter);
    assert_in_range(left_ms, 1, 2000);
    assert_true(child_receive(&waiter) > grant.fence);
    must_hold(client, "waiter", 1, 0);
    child_send(&waiter, 0);
    assert_int_equal(child_receive(&waiter), HF_OK);
    assert_int_equal(child_end(&waiter), 0);
    must_hold(client, NULL, 0, 0);
    hf_free(lock);
    must_close(client);
}

/* The child holds no lock and is in no transaction. */
static int idle_client(child *self, const void *arg)
{
    (void)arg;
    hf_client *client = child_open(NULL);

    child_send(self, 0);
    child_receive(self);
    return hf_close(client, 1000);
}

static void a_stopped_idle_client_blocks_no_other_client(void **state)
{
    (void)state;
    child idle = child_start(idle_client, NULL);

    assert_int_equal(child_receive(&idle), 0);
    child_signal(&idle, SIGSTOP);
    await_stop(&idle);
    hf_client *client = must_open();
    hf_lock   *lock = must_mutex(client, "idle", NULL);
    int64_t    from_us = now_us();
    for (int i = 0; i < 50; i++) {
        must_acquire(lock, HF_NOWAIT);
        must_release(lock);
    }
    assert_true(now_us() - from_us < 10000000); /* a timeout per pair would take 100 s */
    child_signal(&idle, SIGCONT);
    child_send(&idle, 0);
    assert_int_equal(child_end(&idle), 0);
    hf_free(lock);
    must_close(client);
}

static const char *store = "sqlite:";

static int begin(void **state)
{
    (void)state;
    store_begin(store);
    return 0;
}

static int end(void **state)
{
    (void)state;
    store_end();
    return 0;
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stopped_holder_loses_a_fixed_lease),
        cmocka_unit_test(a_stopped_holder_loses_a_renewed_lease),
        cmocka_unit_test(a_stopped_holder_loses_an_uncontended_lock),
        cmocka_unit_test(a_stop_shorter_than_the_lease_is_no_loss),
        cmocka_unit_test(a_waiter_stopped_beyond_its_lease_queues_again),
        cmocka_unit_test(a_stopped_idle_client_blocks_no_other_client),
    };
    if (argc > 1)
        store = argv[1];
    return cmocka_run_group_tests_name("stopped processes", tests, begin, end);
}
