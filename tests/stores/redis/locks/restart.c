/* SPDX-License-Identifier: MIT */
/* A waiter that sees the server restart sits out the lease that it last saw. */
#include "stores/redis/fixture.h"

#define LEASE_MS 6000

typedef struct contest {
    hf_client *holder, *waiter;
    hf_lock   *held, *wanted;
    acquirer   acquirer;
} contest;

static void begin_contest(contest *c, int kind, int64_t lease_ms)
{
    c->holder = must_open();
    c->waiter = must_open();
    c->held = lock_of_kind(c->holder, conflicting(kind), kind_names[kind], lease_ms);
    c->wanted = lock_of_kind(c->waiter, kind, kind_names[kind], 0);
    must_acquire(c->held, HF_NOWAIT);
    acquirer_start(&c->acquirer, c->wanted, 40000, 0);
    must_wait_for_waiters(c->waiter, kind_names[kind], 1);
}

static void end_contest(contest *c)
{
    hf_free(c->held);
    hf_free(c->wanted);
    hf_close(c->holder, SOON_MS);
    must_close(c->waiter);
}

static void no_waiter_enters_before_the_forgotten_lease_has_ended(void **state)
{
    contest contests[KIND_COUNT];
    int64_t held_until_us[KIND_COUNT];

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        begin_contest(&contests[kind], kind, LEASE_MS);
        held_until_us[kind] = now_us() + hf_left(contests[kind].held) * 1000;
    }
    sleep_ms(300); /* the replies to the waiters are on their way */
    redis_restart(server);
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        acquirer *a = &contests[kind].acquirer;

        acquirer_join(a);
        assert_status_err(HF_OK, a->status, &a->err);
        assert_true(a->entered_us > held_until_us[kind]);
        end_contest(&contests[kind]);
    }
}

static void the_waiter_keeps_newcomers_out_until_it_gives_up(void **state)
{
    contest c;

    (void)state;
    begin_contest(&c, KIND_MUTEX, 600000);
    sleep_ms(300);
    redis_restart(server);
    assert_soon(redis_int(server, "EXISTS %s", kind_names[KIND_MUTEX]) == 1);
    hf_client *newcomer = must_open();
    hf_lock   *lock = must_mutex(newcomer, kind_names[KIND_MUTEX], NULL);
    assert_status(HF_BUSY, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    hf_cancel(c.wanted);
    acquirer_join(&c.acquirer);
    assert_status(HF_CANCELLED, c.acquirer.status);
    must_acquire(lock, SOON_MS);
    must_release(lock);
    hf_free(lock);
    must_close(newcomer);
    end_contest(&c);
}

static void a_holder_that_the_server_remembers_hands_over_at_once(void **state)
{
    static const char *const args[] = {"--appendonly", "yes", "--appendfsync", "always", NULL};
    contest                  c;

    (void)state;
    redis_set_args(server, args);
    redis_restart(server);
    begin_contest(&c, KIND_MUTEX, 600000);
    redis_restart(server);
    assert_soon(scripts_run(server) > 0 && redis_channels(server) > 0 && redis_calls(server, "zadd") > 0);
    must_release(c.held);
    acquirer_join(&c.acquirer);
    assert_status_err(HF_OK, c.acquirer.status, &c.acquirer.err);
    end_contest(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(no_waiter_enters_before_the_forgotten_lease_has_ended),
        fixture_test(the_waiter_keeps_newcomers_out_until_it_gives_up),
        fixture_test(a_holder_that_the_server_remembers_hands_over_at_once),
    };

    return cmocka_run_group_tests_name("redis, restart", tests, fixture_start, fixture_stop);
}
