/* SPDX-License-Identifier: MIT */
/*
 * Many threads share one multiplexer. Each command completes once and with its own reply, driven or not, with
 * deadlines that are often too short, and while the connection is cut or the server is stopped.
 */
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "stores/redis/connection/multiplexer_state.h"
#include "stores/redis/unit_fixture.h"

typedef struct stress {
    fixture    *f;
    atomic_bool stop;
    atomic_long answered, unanswered;
    atomic_bool wrong;
} stress;

static void drive_one(stress *c, int64_t ms)
{
    echo e;

    echo_prepare(&e, ms);
    hf__multiplexer_submit(c->f->mux, &e.command, true);
    hf__multiplexer_drive(c->f->mux, &e.finished, e.command.deadline_us);
    if (e.calls != 1 || e.wrong)
        atomic_store(&c->wrong, true);
    atomic_fetch_add(e.answered ? &c->answered : &c->unanswered, 1);
    free(e.text);
}

static void many_undriven(stress *c, size_t count, bool together)
{
    echo         echoes[16];
    hf__command *commands[16] = {NULL};

    for (size_t i = 0; i < count; i++) {
        echo_prepare(&echoes[i], PATIENCE_MS / 2);
        commands[i] = &echoes[i].command;
        if (!together)
            hf__multiplexer_submit(c->f->mux, commands[i], false);
    }
    if (together)
        hf__multiplexer_submit_all(c->f->mux, commands, count, false);
    for (size_t i = 0; i < count; i++) {
        echo_await(&echoes[i]);
        if (echoes[i].calls != 1 || echoes[i].wrong)
            atomic_store(&c->wrong, true);
        atomic_fetch_add(echoes[i].answered ? &c->answered : &c->unanswered, 1);
        free(echoes[i].text);
    }
}

static void *stress_thread(void *arg)
{
    stress *c = arg;

    while (!c->stop) {
        switch (hf__random_below(8)) {
        case 0:
            many_undriven(c, 1 + (size_t)hf__random_below(16), hf__random_below(2) == 0);
            break;
        case 1:
            drive_one(c, 1 + hf__random_below(3)); /* often too short */
            break;
        default:
            drive_one(c, PATIENCE_MS / 2);
        }
    }
    return NULL;
}

static void run_stress(stress *c, fixture *f, int64_t ms, void (*fault)(stress *c, void *arg), void *arg)
{
    pthread_t threads[12];
    int64_t   until_us = hf__after_ms(hf__now_us(), ms);

    memset(c, 0, sizeof *c);
    c->f = f;
    for (size_t i = 0; i < 12; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, stress_thread, c), 0);
    while (hf__now_us() < until_us || c->answered < 200 || (fault != NULL && hf__multiplexer_generation(f->mux) < 2)) {
        assert_true(hf__now_us() < hf__after_ms(until_us, PATIENCE_MS));
        if (fault != NULL)
            fault(c, arg);
        else
            usleep(10000);
    }
    c->stop = true;
    for (size_t i = 0; i < 12; i++)
        pthread_join(threads[i], NULL);
    assert_false(c->wrong);
    assert_true(c->answered > 0);
}

static void each_thread_gets_its_own_replies(void **state)
{
    fixture f;
    stress  c;

    (void)state;
    fixture_open(&f, redis_url(fixture_server));
    run_stress(&c, &f, 1500, NULL, NULL);
    assert_true(c.unanswered < c.answered);
    assert_int_equal(hf__multiplexer_generation(f.mux), 0);
    fixture_close(&f);
}

static void inject_fault(stress *c, void *arg)
{
    proxy *p = arg;

    switch (hf__random_below(4)) {
    case 0:
        proxy_drop(p, hf__random_below(2) == 0 ? PROXY_RST : PROXY_FIN);
        break;
    case 1:
        hf__multiplexer_reconnect(c->f->mux, "takes no writes (READONLY)");
        break;
    case 2:
        redis_do(fixture_server, "CLIENT KILL TYPE normal SKIPME yes");
        break;
    default:
        redis_stop(fixture_server);
        usleep(20000);
        redis_cont(fixture_server);
    }
    usleep((useconds_t)(1000 * hf__random_below(150)));
}

static void each_thread_gets_its_own_replies_despite_faults(void **state)
{
    proxy  *p = proxy_start(redis_upstream(fixture_server));
    fixture f;
    stress  c;

    (void)state;
    fixture_open_proxy(&f, p);
    proxy_add(p,
              &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = 1, .jitter_ms = 8, .per_mille = 300});
    run_stress(&c, &f, 3000, inject_fault, p);
    fixture_await_echo(&f);
    assert_true(hf__multiplexer_generation(f.mux) > 1);
    fixture_close(&f);
    proxy_end(p);
}

static void interrupt_nothing(int signal_number)
{
    (void)signal_number;
}

/* A stream of signals ends no wait early and breaks no connection. */
static void signals_do_not_disturb_commands(void **state)
{
    const struct sigaction act = {.sa_handler = interrupt_nothing};
    const struct itimerval storm = {{0, 1000}, {0, 1000}}, calm = {{0, 0}, {0, 0}};
    struct sigaction       before;
    fixture                f;
    stress                 c;
    int64_t                begin_us;

    (void)state;
    sigaction(SIGALRM, &act, &before);
    setitimer(ITIMER_REAL, &storm, NULL);
    fixture_open(&f, redis_url(fixture_server));
    run_stress(&c, &f, 500, NULL, NULL);
    for (unsigned i = 1; i <= 3; i++) {
        hf__multiplexer_reconnect(f.mux, "takes no writes (READONLY)");
        assert_true(fixture_echo(&f, PATIENCE_MS));
        assert_int_equal(hf__multiplexer_generation(f.mux), i);
    }
    redis_stop(fixture_server);
    begin_us = hf__now_us();
    assert_false(fixture_echo(&f, 150));
    assert_true(hf__now_us() - begin_us >= 149 * HF_US_PER_MS);
    redis_cont(fixture_server);
    setitimer(ITIMER_REAL, &calm, NULL);
    sigaction(SIGALRM, &before, NULL);
    fixture_await_echo(&f);
    fixture_close(&f);
}

/* A thread that drives one command. */
typedef struct driver {
    hf__multiplexer *mux;
    echo             echo;
} driver;

static void *drive_until_closed(void *arg)
{
    driver *d = arg;

    hf__multiplexer_drive(d->mux, &d->echo.finished, d->echo.command.deadline_us);
    return NULL;
}

static void closing_completes_every_command(void **state)
{
    fixture   f;
    echo      e[20];
    driver    drivers[3];
    pthread_t threads[3];

    (void)state;
    fixture_open(&f, redis_url(fixture_server));
    redis_stop(fixture_server);
    for (size_t i = 0; i < 20; i++) {
        echo_prepare(&e[i], PATIENCE_MS);
        hf__multiplexer_submit(f.mux, &e[i].command, false);
    }
    for (size_t i = 0; i < 3; i++) {
        drivers[i].mux = f.mux;
        echo_prepare(&drivers[i].echo, PATIENCE_MS);
        hf__multiplexer_submit(f.mux, &drivers[i].echo.command, true);
        assert_int_equal(pthread_create(&threads[i], NULL, drive_until_closed, &drivers[i]), 0);
    }
    while (atomic_load(&f.mux->drivers) < 3)
        usleep(1000);
    fixture_close(&f);
    for (size_t i = 0; i < 3; i++) {
        pthread_join(threads[i], NULL);
        assert_int_equal(drivers[i].echo.calls, 1);
        assert_false(drivers[i].echo.answered || drivers[i].echo.wrong);
        free(drivers[i].echo.text);
    }
    for (size_t i = 0; i < 20; i++) {
        assert_int_equal(e[i].calls, 1);
        assert_false(e[i].answered || e[i].wrong);
        free(e[i].text);
    }
    redis_cont(fixture_server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_thread_gets_its_own_replies),
        cmocka_unit_test(each_thread_gets_its_own_replies_despite_faults),
        cmocka_unit_test(signals_do_not_disturb_commands),
        cmocka_unit_test(closing_completes_every_command),
    };

    return cmocka_run_group_tests_name("redis-threads", tests, fixture_start_server, fixture_end_server);
}
