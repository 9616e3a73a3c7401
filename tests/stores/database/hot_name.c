/* SPDX-License-Identifier: MIT */
/*
 * Many waiters of two clients on one name, with notifications and without. The leases are so long that no timer
 * rescues a waiter that missed its turn.
 */
#include "fixture.h"

#define LEASE_MS 600000
#define WAIT_MS 60000
#define WAITERS 48
#define POLL_MOST_MS 300

typedef hf_lock *lock_fn(hf_client *client, const char *name, int number);

typedef struct crowd {
    hf_client *holder, *clients[2];
    hf_lock   *held;
    acquirer   waiters[WAITERS];
} crowd;

static hf_lock *mutexes(hf_client *client, const char *name, int number)
{
    (void)number;
    return must_mutex(client, name, NULL);
}

static hf_lock *readers_between_writers(hf_client *client, const char *name, int number)
{
    return number % 12 == 0 ? must_writer(client, name, NULL) : must_reader(client, name, NULL);
}

static hf_lock *permits(hf_client *client, const char *name, int number)
{
    return must_semaphore(client, name, 3, HF_OPTIONS(.weight = number == 0 ? 3 : 1 + number % 2));
}

/* Queues the waiters behind a holder. The clients take turns, with `run` waiters each. */
static void gather(crowd *c, const char *options, lock_fn *make, int run)
{
    const char *url = db_url("app", server.postgres ? "postgres" : "locks", options);

    c->holder = db_open_with_watchdog(url, LEASE_MS);
    c->clients[0] = db_open_with_watchdog(url, LEASE_MS);
    c->clients[1] = db_open_with_watchdog(url, LEASE_MS);
    c->held = make(c->holder, "hot", 0);
    must_acquire(c->held, WAIT_MS);
    for (int i = 0; i < WAITERS; i++) {
        acquirer_start(&c->waiters[i], make(c->clients[i / run % 2], "hot", i + 1), WAIT_MS, 0);
        must_reach(c->holder, "hot", 1, i + 1);
    }
}

/* The first `gone` waiters have been joined. */
static void serve(crowd *c, int gone)
{
    int64_t released_ms = now_ms();

    must_release(c->held);
    for (int i = gone; i < WAITERS; i++) {
        acquirer_join(&c->waiters[i]);
        assert_status_err(HF_OK, c->waiters[i].status, &c->waiters[i].err);
        assert_true(i == gone || c->waiters[i].grant.fence > c->waiters[i - 1].grant.fence);
    }
    assert_true(now_ms() - released_ms < WAIT_MS / 2);
    for (int i = 0; i < WAITERS; i++)
        hf_free(c->waiters[i].lock);
    hf_free(c->held);
    must_close(c->clients[0]);
    must_close(c->clients[1]);
    must_close(c->holder);
}

static uint64_t attempts_of(hf_client *client)
{
    hf_snapshot snapshot = {.size = sizeof snapshot};

    assert_status(HF_OK, hf_stats(client, &snapshot));
    return snapshot.attempts;
}

static void waiters_that_poll_send_no_attempts(void **state)
{
    crowd c;

    (void)state;
    gather(&c, "?news=no", mutexes, 1);
    sleep_ms(5 * POLL_MOST_MS); /* until it has backed off */
    uint64_t before = attempts_of(c.clients[0]);
    sleep_ms(10 * POLL_MOST_MS);
    assert_in_range(attempts_of(c.clients[0]) - before, 0, 3);
    serve(&c, 0);
}

static void every_kind_of_lock_serves_its_queue_in_order(void **state)
{
    lock_fn *kinds[] = {mutexes, readers_between_writers, permits};
    crowd    c;

    (void)state;
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        gather(&c, "", kinds[i], 1);
        serve(&c, 0);
        gather(&c, "?news=no", kinds[i], 2);
        serve(&c, 0);
    }
}

/* The waiter that polled is gone, so its successor must begin to, whether or not it stands right behind it. */
static void the_next_waiter_takes_over_from_one_that_gives_up(void **state)
{
    crowd c;

    (void)state;
    for (int run = 1; run <= 2; run++) {
        gather(&c, "?news=no", mutexes, run);
        assert_status(HF_OK, hf_cancel(c.waiters[0].lock));
        acquirer_join(&c.waiters[0]);
        must_reach(c.holder, "hot", 1, WAITERS - 1);
        serve(&c, 1);
    }
}

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiters_that_poll_send_no_attempts),
        cmocka_unit_test(every_kind_of_lock_serves_its_queue_in_order),
        cmocka_unit_test(the_next_waiter_takes_over_from_one_that_gives_up),
    };

    return cmocka_run_group_tests_name("hot name", tests, NULL, NULL);
}

int main(int argc, char **argv)
{
    return db_main(argc, argv, run_cases);
}
