/* SPDX-License-Identifier: MIT */
/* Many waiters of one client for one name. If the store keeps no order, they wait in the client's local queue. */
#include "suite.h"

#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#define LOCAL_THREADS 6

typedef struct contenders {
    hf_client  *client;
    int         kind;    /* HF_KIND_RW: writers */
    int         hold_ms; /* makes sure that the other threads have to wait */
    atomic_bool stop;
    atomic_int  grants, failures;
    int64_t     guarded; /* protected by the lock under test */
} contenders;

static hf_lock *make_lock(const contenders *c, hf_client *client)
{
    hf_lock *lock = NULL;

    if (c->kind == HF_KIND_SEMAPHORE)
        hf_semaphore(&lock, client, "contended", 1, NULL, NULL);
    else if (c->kind == HF_KIND_RW)
        hf_writer(&lock, client, "contended", NULL, NULL);
    else
        hf_mutex(&lock, client, "contended", NULL, NULL);
    return lock;
}

static void *contend(void *arg)
{
    contenders *c = arg;
    hf_lock    *lock = make_lock(c, c->client);
    int64_t     seen;

    if (lock == NULL)
        return NULL;
    while (!atomic_load(&c->stop)) {
        if (hf_acquire(lock, WAIT_MS, NULL, NULL) != HF_OK) {
            atomic_fetch_add(&c->failures, 1);
            continue;
        }
        seen = c->guarded;
        atomic_fetch_add(&c->grants, 1);
        sleep_ms(c->hold_ms);
        c->guarded = seen + 1;
        atomic_fetch_add(&c->failures, hf_release(lock, NULL) != HF_OK);
    }
    hf_free(lock);
    return NULL;
}

static void assert_other_client_is_served(contenders *c, int threads_count)
{
    hf_client *other = open_client();
    hf_lock   *lock = make_lock(c, other);
    pthread_t  threads[LOCAL_THREADS];
    int        before, late_rounds = 0;

    for (int i = 0; i < threads_count; i++)
        pthread_create(&threads[i], NULL, contend, c);
    for (int round = 0; round < 10; round++) {
        sleep_ms(20);
        before = atomic_load(&c->grants);
        must_acquire(lock, WAIT_MS);
        /* A client yields after 16 local hand-overs. The limit is higher, since the other client needs time to wake. */
        late_rounds += atomic_load(&c->grants) - before >= (c->hold_ms > 0 ? 160 : 2000);
        must_release(lock);
    }
    atomic_store(&c->stop, true);
    for (int i = 0; i < threads_count; i++)
        pthread_join(threads[i], NULL);
    /* A stall of this thread makes single rounds late. Without notifications a waiter polls up to a second apart,
     * so only its wait of 20 s bounds the hand-overs. */
    if (strstr(test_url, "news=off") == NULL)
        assert_in_range(late_rounds, 0, 2);
    assert_int_equal(atomic_load(&c->failures), 0);
    assert_int_equal(c->guarded, atomic_load(&c->grants));
    must_reach(other, "contended", 0, 0);
    hf_free(lock);
    must_close(other);
    must_close(c->client);
}

/* The number of hand-overs among the threads of one client is bounded, so other clients get the lock too. */
static void a_mutex_yields_to_other_clients(void **state)
{
    (void)state;
    contenders c = {.client = open_client(), .kind = HF_KIND_MUTEX};

    assert_other_client_is_served(&c, LOCAL_THREADS);
}

/* With two threads, each hand-over leaves the local queue empty. The client must yield all the same. */
static void a_semaphore_yields_to_other_clients(void **state)
{
    (void)state;
    contenders c = {.client = open_client(), .kind = HF_KIND_SEMAPHORE, .hold_ms = 5};

    assert_other_client_is_served(&c, 2);
}

static void a_writer_yields_to_other_clients(void **state)
{
    (void)state;
    contenders c = {.client = open_client(), .kind = HF_KIND_RW, .hold_ms = 5};

    assert_other_client_is_served(&c, 2);
}

static void timeouts_do_not_affect_other_waiters(void **state)
{
    (void)state;
    hf_client *holder = open_client(), *client = open_client();
    hf_lock   *held = must_mutex(holder, "queue", NULL), *locks[3];
    acquirer   head, second, third;

    must_acquire(held, HF_NOWAIT);
    for (int i = 0; i < 3; i++)
        locks[i] = must_mutex(client, "queue", NULL);
    acquirer_start(&head, locks[0], 300, 0);
    WAIT_UNTIL(stats_of(client).attempts > 0);
    acquirer_start(&second, locks[1], 150, 0);
    acquirer_start(&third, locks[2], WAIT_MS, 0);
    acquirer_join(&second);
    assert_status(HF_BUSY, second.status);
    acquirer_join(&head);
    assert_status(HF_BUSY, head.status);
    int64_t freed_us = now_us();
    must_release(held);
    acquirer_join(&third);
    assert_status(HF_OK, third.status);
    assert_status(HF_OK, third.released);
    assert_true(third.entered_us - freed_us < PROMPT_US);
    must_reach(holder, "queue", 0, 0);
    for (int i = 0; i < 3; i++)
        hf_free(locks[i]);
    hf_free(held);
    must_close(client);
    must_close(holder);
}

static void a_lost_grant_does_not_block_the_queue(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *locks[3];
    acquirer   a[2];

    for (int i = 0; i < 3; i++)
        locks[i] = must_mutex(client, "lost-queue", i == 0 ? HF_OPTIONS(.lease_ms = 500) : NULL);
    must_acquire(locks[0], HF_NOWAIT);
    for (int i = 0; i < 2; i++)
        acquirer_start(&a[i], locks[i + 1], WAIT_MS, 0);
    for (int i = 0; i < 2; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_OK, a[i].status);
        assert_status(HF_OK, a[i].released);
    }
    assert_status(HF_LOST, hf_release(locks[0], NULL));
    must_reach(other, "lost-queue", 0, 0);
    for (int i = 0; i < 3; i++)
        hf_free(locks[i]);
    must_close(client);
    must_close(other);
}

/* A waiter in the local queue learns the holder of the name, also when its own client is the holder. */
static void busy_names_a_holder_of_the_same_client(void **state)
{
    (void)state;
    hf_client *holder = open_client(), *client = open_client();
    hf_lock   *held = must_mutex(holder, "own-queue", NULL), *locks[3];
    acquirer   first, head;
    hf_error   err;

    must_acquire(held, HF_NOWAIT);
    for (int i = 0; i < 3; i++)
        locks[i] = must_mutex(client, "own-queue", i == 0 ? HF_OPTIONS(.owner = HF_OWNER_HANDLE) : NULL);
    acquirer_start(&first, locks[0], WAIT_MS, -1);
    must_wait_for_waiters(client, "own-queue", 1);
    acquirer_start(&head, locks[1], WAIT_MS, 0);
    must_wait_for_waiters(client, "own-queue", 2);
    must_release(held);
    acquirer_join(&first);
    assert_status(HF_BUSY, hf_acquire(locks[2], 50, NULL, &err));
    assert_int_equal(err.holder.pid, getpid());
    must_release(locks[0]);
    acquirer_join(&head);
    assert_status(HF_OK, first.status);
    assert_status(HF_OK, head.status);
    for (int i = 0; i < 3; i++)
        hf_free(locks[i]);
    hf_free(held);
    must_close(client);
    must_close(holder);
}

#define LONG_QUEUE 12

/* While the client holds the name, its waiters send no attempts, even after waiting for a third of a lease. */
static void each_queued_waiter_sends_one_attempt(void **state)
{
    (void)state;
    hf_client  *holder = open_client(), *client = must_open_with(SHORT_WATCHDOG);
    hf_lock    *held = must_mutex(holder, "long-queue", NULL), *locks[LONG_QUEUE];
    acquirer    a[LONG_QUEUE];
    hf_snapshot before = {.size = sizeof before}, after = {.size = sizeof after};

    must_acquire(held, HF_NOWAIT);
    for (int i = 0; i < LONG_QUEUE; i++) {
        locks[i] = must_mutex(client, "long-queue", NULL);
        acquirer_start(&a[i], locks[i], 60000, SHORT_WATCHDOG_MS / 2 / LONG_QUEUE);
    }
    must_wait_for_waiters(client, "long-queue", LONG_QUEUE);
    sleep_ms(SHORT_WATCHDOG_MS * 3 / 4);
    bool queued = must_list(client, "long-queue")->waiting > 1; /* then each waiter renews its own queue entry */
    hf_stats(client, &before);
    must_release(held);
    for (int i = 0; i < LONG_QUEUE; i++)
        acquirer_join(&a[i]);
    hf_stats(client, &after);
    for (int i = 0; i < LONG_QUEUE; i++) {
        assert_status(HF_OK, a[i].status);
        assert_status(HF_OK, a[i].released);
        hf_free(locks[i]);
    }
    assert_true(queued || after.attempts - before.attempts < LONG_QUEUE * 3 / 2);
    hf_free(held);
    must_close(client);
    must_close(holder);
}

#define MANY_READERS 24
#define PASSING_WRITERS 10

/* Readers of one client that wait behind a writer of another. On a store that keeps an order, they have all been served
 * before that writer. */
typedef struct parted_readers {
    hf_client *client, *other;
    hf_lock   *held;
    acquirer   readers[MANY_READERS], writer;
} parted_readers;

/* On Redis, readers pass a writer until it has subscribed to notifications. The cases then prove less, but pass. */
static void start_writer(acquirer *a, hf_client *client)
{
    acquirer_start(a, must_writer(client, "parted", NULL), 60000, 0);
    WAIT_UNTIL(hf_wait_status(a->lock, NULL) == HF_BUSY);
    sleep_ms(200);
}

static void start_reader(acquirer *a, hf_client *client)
{
    uint64_t acquired = stats_of(client).acquired;

    acquirer_start(a, must_reader(client, "parted", NULL), 60000, 0);
    WAIT_UNTIL(hf_wait_status(a->lock, NULL) == HF_BUSY || stats_of(client).acquired > acquired);
}

static int join_and_free(acquirer *a)
{
    acquirer_join(a);
    hf_free(a->lock);
    return a->status;
}

static int cancel_and_free(acquirer *a)
{
    hf_cancel(a->lock);
    return join_and_free(a);
}

/* Only the first reader has a place before the writer. Its grant makes the others send attempts, which are refused. */
static void part_readers(parted_readers *p)
{
    hf_client *first_writers = open_client();
    acquirer   first_writer;

    p->client = open_client();
    p->other = open_client();
    p->held = must_reader(p->other, "parted", NULL);
    must_acquire(p->held, HF_NOWAIT);
    start_writer(&first_writer, first_writers);
    for (int i = 0; i < MANY_READERS; i++)
        start_reader(&p->readers[i], p->client);
    start_writer(&p->writer, p->other);
    assert_status(HF_CANCELLED, cancel_and_free(&first_writer));
    must_close(first_writers);
    WAIT_UNTIL(stats_of(p->client).waiting < MANY_READERS &&
               must_list(p->other, "parted")->waiting >= (int)stats_of(p->client).waiting);
}

static void close_parted(parted_readers *p)
{
    must_release(p->held);
    hf_free(p->held);
    must_reach(p->other, "parted", 0, 0);
    must_close(p->client);
    must_close(p->other);
}

/* A writer that gives up notifies the name's waiters, as a release does. */
static void a_notification_wakes_one_of_the_refused_readers(void **state)
{
    (void)state;
    parted_readers p;
    hf_client     *passing = open_client();
    hf_lock       *writer = must_writer(passing, "parted", NULL);

    part_readers(&p);
    uint64_t before = stats_of(p.client).attempts;
    for (int i = 0; i < PASSING_WRITERS; i++)
        assert_status(HF_BUSY, hf_acquire(writer, 50, NULL, NULL));
    assert_in_range(stats_of(p.client).attempts - before, 0, MANY_READERS * PASSING_WRITERS / 3);
    int64_t freed_us = now_us();
    assert_status(HF_CANCELLED, cancel_and_free(&p.writer));
    for (int i = 0; i < MANY_READERS; i++)
        assert_status(HF_OK, join_and_free(&p.readers[i]));
    assert_true(now_us() - freed_us < PROMPT_US);
    hf_free(writer);
    must_close(passing);
    close_parted(&p);
}

static void a_refused_reader_outlasts_those_before_it(void **state)
{
    (void)state;
    parted_readers p;

    part_readers(&p);
    for (int i = 0; i < MANY_READERS - 1; i++)
        cancel_and_free(&p.readers[i]);
    int64_t freed_us = now_us();
    assert_status(HF_CANCELLED, cancel_and_free(&p.writer));
    assert_status(HF_OK, join_and_free(&p.readers[MANY_READERS - 1]));
    assert_true(now_us() - freed_us < PROMPT_US);
    close_parted(&p);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(a_mutex_yields_to_other_clients),
    QUEUE_CASE(a_semaphore_yields_to_other_clients),
    cmocka_unit_test(a_writer_yields_to_other_clients),
    cmocka_unit_test(busy_names_a_holder_of_the_same_client),
    cmocka_unit_test(each_queued_waiter_sends_one_attempt),
    cmocka_unit_test(timeouts_do_not_affect_other_waiters),
    cmocka_unit_test(a_lost_grant_does_not_block_the_queue),
    cmocka_unit_test(a_notification_wakes_one_of_the_refused_readers),
    cmocka_unit_test(a_refused_reader_outlasts_those_before_it),
};

API_GROUP(group_local_queue, "local_queue", tests);
