/* SPDX-License-Identifier: MIT */
/* Operations from many threads through both parties: the grants exclude each other, and no request is lost. */
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "base/time/clock.h"
#include "stores/conformance/suite.h"

#define THREADS 6
#define ROUNDS 60

typedef struct contention {
    suite_state      *state;
    const suite_kind *kind;
    const char       *name;
    atomic_int        inside, max_inside, out_of_order, entered;
    atomic_llong      last_fence;
} contention;

typedef struct contender {
    contention *contention;
    party      *p;
    pthread_t   thread;
} contender;

/* cmocka's assertions work only on the main thread, so violations are counted here and checked at the end. */
static void record_grant(contention *c, int64_t fence)
{
    int now_inside = atomic_fetch_add(&c->inside, 1) + 1, max_inside = atomic_load(&c->max_inside);

    while (now_inside > max_inside && !atomic_compare_exchange_weak(&c->max_inside, &max_inside, now_inside))
        continue;
    if (atomic_exchange(&c->last_fence, fence) >= fence && fence != 0)
        atomic_fetch_add(&c->out_of_order, 1);
    atomic_fetch_add(&c->entered, 1);
    atomic_fetch_sub(&c->inside, 1);
}

static void *contend(void *arg)
{
    contender  *m = arg;
    contention *c = m->contention;

    for (int i = 0; i < ROUNDS; i++) {
        hf_claim   one = claim_first(c->kind, c->name);
        hf_verdict v;
        /* The pauses grow, so that the attempts do not crowd the release out of a slow store. */
        for (int refusals = 0; (v = attempt(m->p, &one, i % 3 != 0)).answer == HF_REFUSED; refusals++)
            sleep_ms(1 + refusals);
        if (v.answer == HF_GRANTED)
            record_grant(c, v.fence);
        release(m->p, &one);
    }
    return NULL;
}

static void run_contention(suite_state *s, const suite_kind *kind)
{
    contention c = {.state = s, .kind = kind, .name = fresh_name()};
    contender  contenders[THREADS];

    for (int i = 0; i < THREADS; i++) {
        contenders[i] = (contender){.contention = &c, .p = i % 2 == 0 ? s->a : s->b};
        assert_int_equal(pthread_create(&contenders[i].thread, NULL, contend, &contenders[i]), 0);
    }
    for (int i = 0; i < THREADS; i++)
        pthread_join(contenders[i].thread, NULL);
    assert_int_equal(atomic_load(&c.entered), THREADS * ROUNDS);
    assert_int_equal(atomic_load(&c.max_inside), 1);
    assert_int_equal(atomic_load(&c.out_of_order), 0);
    assert_holds(s->a, c.name, 0, 0);
}

static void mutex_excludes(suite_state *s)
{
    run_contention(s, &kind_mutex);
}

static void writers_exclude(suite_state *s)
{
    run_contention(s, &kind_rw);
}

static void semaphore_excludes(suite_state *s)
{
    run_contention(s, &kind_semaphore);
}

const suite_entry suite_threads[] = {
    {"many threads: mutex", mutex_excludes, false},
    {"many threads: writers", writers_exclude, false, HF_CAP_RW, .is_long = true},
    {"many threads: permits", semaphore_excludes, false, HF_CAP_SEMAPHORE, .is_long = true},
    {NULL, NULL, false},
};
