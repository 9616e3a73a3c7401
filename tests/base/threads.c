/* SPDX-License-Identifier: MIT */
/* Thread records, fair mutexes, loops and the fork guard. */
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/threads/fair_mutex.h"
#include "base/threads/fork.h"
#include "base/threads/loop.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"

static void *take_record(void *arg)
{
    *(hf__thread **)arg = hf__thread_ref(hf__thread_self());
    return NULL;
}

static void a_thread_that_ended_is_known_and_its_number_is_not_used_again(void **state)
{
    hf__thread *records[20];

    (void)state;
    for (int i = 0; i < 20; i++) {
        pthread_t thread;
        assert_int_equal(pthread_create(&thread, NULL, take_record, &records[i]), 0);
        pthread_join(thread, NULL);
        assert_true(hf__thread_ended(records[i]));
        for (int j = 0; j < i; j++)
            assert_true(hf__thread_number(records[i]) != hf__thread_number(records[j]));
    }
    assert_false(hf__thread_ended(hf__thread_self()));
    assert_ptr_equal(hf__thread_self(), hf__thread_self());
    for (int i = 0; i < 20; i++)
        hf__thread_unref(records[i]);
}

static void *blocked_signals(void *arg)
{
    pthread_sigmask(SIG_SETMASK, NULL, arg);
    return NULL;
}

static void background_threads_block_signals(void **state)
{
    pthread_t thread;
    sigset_t  mask;

    (void)state;
    assert_int_equal(hf__thread_start(&thread, blocked_signals, &mask, "test"), 0);
    pthread_join(thread, NULL);
    assert_true(sigismember(&mask, SIGTERM) && sigismember(&mask, SIGALRM));
    pthread_sigmask(SIG_SETMASK, NULL, &mask);
    assert_false(sigismember(&mask, SIGTERM));
}

static void assert_fork_is_noticed(hf__fork_guard *guard)
{
    int   how;
    pid_t child;

    assert_non_null(guard);
    assert_false(hf__forked(guard));
    child = fork();
    if (child == 0)
        _exit(hf__forked(guard) ? 0 : 1);
    assert_int_equal(waitpid(child, &how, 0), child);
    assert_true(WIFEXITED(how) && WEXITSTATUS(how) == 0);
    assert_false(hf__forked(guard));
    hf__fork_guard_free(guard);
}

static void fork_is_noticed_in_the_child_only(void **state)
{
    (void)state;
    assert_fork_is_noticed(hf__fork_guard_new());
}

static void fork_is_noticed_where_no_page_is_wiped(void **state)
{
    hf__fork_guard *guard = hf__fork_guard_new();

    (void)state;
    assert_int_equal(madvise(guard, 1, MADV_KEEPONFORK), 0);
    assert_fork_is_noticed(guard);
}

typedef struct contenders {
    hf__fair_mutex lock;
    int            inside, order[8];
    atomic_int     arrived;
    int            left;
} contenders;

static void *lock_repeatedly(void *arg)
{
    contenders *c = arg;

    for (int i = 0; i < 2000; i++) {
        if (!hf__fair_mutex_lock(&c->lock, HF_NEVER_US))
            return NULL;
        c->inside++;
        if (c->inside != 1)
            return NULL;
        c->inside--;
        c->left++;
        hf__fair_mutex_unlock(&c->lock);
    }
    return NULL;
}

static void a_fair_mutex_excludes(void **state)
{
    contenders c = {0};
    pthread_t  threads[8];

    (void)state;
    hf__fair_mutex_init(&c.lock);
    for (int i = 0; i < 8; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, lock_repeatedly, &c), 0);
    for (int i = 0; i < 8; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(c.left, 8 * 2000);
    hf__fair_mutex_finish(&c.lock);
}

static bool is_urgent(int arrival)
{
    return arrival == 2 || arrival == 5;
}

static void *take_in_order(void *arg)
{
    contenders *c = arg;
    int         me = atomic_fetch_add(&c->arrived, 1);

    if ((is_urgent(me) ? hf__fair_mutex_lock_urgent : hf__fair_mutex_lock)(&c->lock, HF_NEVER_US)) {
        c->order[c->left++] = me;
        hf__fair_mutex_unlock(&c->lock);
    }
    return NULL;
}

static bool has_waiters(contenders *c, unsigned count)
{
    bool all;

    pthread_mutex_lock(&c->lock.mutex);
    all = c->lock.waiting == count;
    pthread_mutex_unlock(&c->lock.mutex);
    return all;
}

static void a_fair_mutex_is_fifo_by_urgency_and_times_out(void **state)
{
    contenders c = {0};
    pthread_t  threads[8];
    int64_t    before = hf__now_us();

    (void)state;
    hf__fair_mutex_init(&c.lock);
    assert_true(hf__fair_mutex_lock(&c.lock, 0)); /* a free mutex ignores the deadline */
    assert_false(hf__fair_mutex_lock(&c.lock, before + 20000));
    assert_true(hf__now_us() >= before + 20000);
    assert_false(hf__fair_mutex_lock(&c.lock, 0));
    for (int i = 0; i < 8; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, take_in_order, &c), 0);
        while (!has_waiters(&c, (unsigned)i + 1))
            usleep(1000);
    }
    hf__fair_mutex_unlock(&c.lock);
    for (int i = 0; i < 8; i++)
        pthread_join(threads[i], NULL);
    assert_memory_equal(c.order, ((int[]){2, 5, 0, 1, 3, 4, 6, 7}), 8 * sizeof(int));
    hf__fair_mutex_finish(&c.lock);
}

typedef struct stepper {
    hf__loop   loop;
    atomic_int steps;
    int64_t    pause_us;
} stepper;

static int64_t count_step(void *arg)
{
    stepper *s = arg;

    atomic_fetch_add(&s->steps, 1);
    return s->pause_us == HF_NEVER_US ? HF_NEVER_US : hf__now_us() + s->pause_us;
}

static void await_steps(stepper *s, int count)
{
    for (int i = 0; i < 5000 && atomic_load(&s->steps) < count; i++)
        usleep(1000);
    assert_true(atomic_load(&s->steps) >= count);
}

/* A loop whose step function reads an eventfd. */
typedef struct fd_reader {
    hf__loop   loop;
    int        fd;
    atomic_int events;
} fd_reader;

static int64_t read_step(void *arg)
{
    fd_reader *h = arg;
    uint64_t   value;

    if (read(h->fd, &value, sizeof value) == (ssize_t)sizeof value)
        atomic_fetch_add(&h->events, (int)value);
    h->loop.fd = h->fd;
    h->loop.events = POLLIN;
    return HF_NEVER_US;
}

static void a_loop_steps_when_its_descriptor_is_ready(void **state)
{
    (void)state;
    fd_reader      h = {.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
    const uint64_t one = 1;

    assert_true(h.fd >= 0);
    hf__loop_init(&h.loop, read_step, &h);
    assert_int_equal(hf__loop_start(&h.loop, "reader"), 0);
    for (int i = 1; i <= 3; i++) {
        assert_int_equal(write(h.fd, &one, sizeof one), sizeof one);
        for (int k = 0; k < 5000 && atomic_load(&h.events) < i; k++)
            usleep(1000);
        assert_int_equal(atomic_load(&h.events), i);
    }
    hf__loop_finish(&h.loop);
    close(h.fd);
}

static void a_loop_steps_in_time_and_when_woken(void **state)
{
    stepper timed = {.pause_us = 2000}, woken = {.pause_us = HF_NEVER_US};

    (void)state;
    hf__loop_init(&timed.loop, count_step, &timed);
    hf__loop_init(&woken.loop, count_step, &woken);
    hf__loop_wake(&woken.loop); /* allowed before the start */
    assert_int_equal(hf__loop_start(&timed.loop, "timed"), 0);
    assert_int_equal(hf__loop_start(&woken.loop, "woken"), 0);
    await_steps(&timed, 5);
    await_steps(&woken, 1);
    usleep(20000);
    assert_int_equal(atomic_load(&woken.steps), 1);
    hf__loop_wake(&woken.loop);
    await_steps(&woken, 2);
    hf__loop_finish(&timed.loop);
    hf__loop_stop(&woken.loop);
    hf__loop_wake(&woken.loop); /* harmless after the stop */
    hf__loop_finish(&woken.loop);
}

static void a_step_that_is_brought_forward_does_not_run_early(void **state)
{
    stepper s = {.pause_us = HF_NEVER_US};

    (void)state;
    hf__loop_init(&s.loop, count_step, &s);
    assert_int_equal(hf__loop_start(&s.loop, "forward"), 0);
    while (!atomic_load(&s.loop.asleep))
        usleep(1000);
    int64_t at_us = hf__after_ms(hf__now_us(), 50);
    hf__loop_wake_at(&s.loop, at_us);
    await_steps(&s, 2);
    assert_true(hf__now_us() >= at_us);
    hf__loop_finish(&s.loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_thread_that_ended_is_known_and_its_number_is_not_used_again),
        cmocka_unit_test(background_threads_block_signals),
        cmocka_unit_test(fork_is_noticed_in_the_child_only),
        cmocka_unit_test(fork_is_noticed_where_no_page_is_wiped),
        cmocka_unit_test(a_fair_mutex_excludes),
        cmocka_unit_test(a_fair_mutex_is_fifo_by_urgency_and_times_out),
        cmocka_unit_test(a_loop_steps_in_time_and_when_woken),
        cmocka_unit_test(a_step_that_is_brought_forward_does_not_run_early),
        cmocka_unit_test(a_loop_steps_when_its_descriptor_is_ready),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
