/* SPDX-License-Identifier: MIT */
/*
 * Kills a master while a crowd takes locks and writes marks, and counts the confirmed ones that the new master lacks.
 *
 *     under_load sentinel|cluster [THREADS]
 *
 * Before that, the replicas freeze one after the other, and a flood fills their sockets. So all later writes are lost
 * with the master. A second crowd has ?replicas=0, and shows that the failover does lose something.
 *
 * Exit status: 0 if only that crowd has lost anything, 1 if not, and 2 for wrong usage.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "stores/redis/helpers.h"
#include "stores/redis/topology.h"

enum { THREADS_MAX = 512, CALLS_MAX = 1500, CONTROLS = 2, KINDS = 3, SET = 3, PHASE_CALLS = 300 };

typedef struct caller {
    hf_client *client;
    int        number, calls;
    bool       confirmed[CALLS_MAX];
    pthread_t  thread;
} caller;

static caller      callers[CONTROLS + THREADS_MAX];
static atomic_bool is_over;
static atomic_int  confirmations;

static void name_of(const caller *c, int call, int member, char name[64])
{
    snprintf(name, 64, TAG "%d:%d:%d", c->number, call, member);
}

/* The minimum hold keeps a name taken after its release. */
static bool take(const caller *c, int call, size_t count)
{
    hf_lock *members[SET], *all;
    char     name[64];

    for (size_t i = 0; i < count; i++) {
        name_of(c, call, (int)i, name);
        members[i] = must_mutex(c->client, name, HF_OPTIONS(.lease_ms = 600000, .min_hold_ms = 600000));
    }
    assert_status(HF_OK, hf_all(&all, members, count, nullptr, nullptr));
    bool is_granted = hf_acquire(all, HF_NOWAIT, nullptr, nullptr) == HF_OK;
    hf_free(all);
    for (size_t i = 0; i < count; i++)
        hf_free(members[i]);
    return is_granted;
}

static bool mark(const caller *c, int call)
{
    hf_lock *once;
    char     name[64];

    name_of(c, call, 0, name);
    assert_status(HF_OK, hf_once(&once, c->client, name, FOR_A_DAY(), nullptr, nullptr));
    bool is_done = hf_acquire(once, HF_NOWAIT, nullptr, nullptr) == HF_OK && hf_complete(once, "", 0, nullptr) == HF_OK;
    hf_free(once);
    return is_done;
}

static size_t names_in(int call)
{
    return call % KINDS == 2 ? SET : 1;
}

static void *run(void *arg)
{
    caller *c = arg;

    for (; c->calls < CALLS_MAX && !atomic_load(&is_over); c->calls++) {
        c->confirmed[c->calls] = c->calls % KINDS == 0 ? mark(c, c->calls) : take(c, c->calls, names_in(c->calls));
        atomic_fetch_add(&confirmations, c->number >= CONTROLS && c->confirmed[c->calls]);
        sleep_ms(c->number < CONTROLS ? 50 : 5);
    }
    return nullptr;
}

static void await_confirmations(void)
{
    int enough = atomic_load(&confirmations) + PHASE_CALLS;

    assert_within(60000, atomic_load(&confirmations) >= enough);
}

/* The flood must exceed the buffers of the replica's connection, which can hold 36 MB on Linux. */
static void freeze(redis_server *master, redis_server *replica)
{
    redis_stop(replica);
    redis_do(master, "EVAL %s 1 " TAG "flood",
             "local megabyte = ('x'):rep(1000):rep(1000) for _ = 1, 48 do redis.call('SET', KEYS[1], megabyte) end");
}

/* With Sentinels there are two replicas, and the crowd goes on after the first has frozen. */
static int fail_over(topology *t)
{
    int           old = topology_master(t), count = t->cluster != nullptr ? 1 : 2;
    redis_server *master = topology_server(t, old), *replicas[2];

    for (int i = 0; i < count; i++) {
        await_confirmations();
        replicas[i] = topology_server(t, t->cluster != nullptr ? topology_replica_of(t, old) : (old + 1 + i) % 3);
        freeze(master, replicas[i]);
    }
    sleep_ms(500);
    atomic_store(&is_over, true);
    redis_kill(master);
    /* A Sentinel chooses among the replicas that answer, so the one that lags must not wake first. */
    redis_cont(replicas[count - 1]);
    int promoted = topology_await_promotion(t, old);
    redis_cont(replicas[0]);
    return promoted;
}

static int count_missing(redis_server *master, const caller *c, int *confirmed)
{
    int  missing = 0;
    char name[64];

    for (int call = 0; call < c->calls; call++) {
        for (size_t i = 0; c->confirmed[call] && i < names_in(call); i++, ++*confirmed) {
            name_of(c, call, (int)i, name);
            missing += !redis_int(master, call % KINDS == 0 ? "EXISTS holdfast_mark:%s:" : "EXISTS %s", name);
        }
    }
    return missing;
}

static int report(redis_server *master, const char *crowd, int from, int to)
{
    int missing = 0, confirmed = 0;

    for (int i = from; i < to; i++) {
        pthread_join(callers[i].thread, nullptr);
        missing += count_missing(master, &callers[i], &confirmed);
    }
    printf("%s: the new master lacks %d of %d grants and marks\n", crowd, missing, confirmed);
    return missing;
}

int main(int argc, char **argv)
{
    topology t;
    char     url[300];
    int      threads = argc > 2 ? (int)strtol(argv[2], nullptr, 10) : 64;

    if (argc < 2 || threads < 1 || threads > THREADS_MAX || !topology_start(&t, argv[1])) {
        fputs("usage: under_load sentinel|cluster [THREADS]\n", stderr);
        return 2;
    }
    snprintf(url, sizeof url, "%s?replicas=0", t.url);
    hf_client *client = must_connect(t.url, 0, 0), *control = must_connect(url, 0, 0);
    for (int i = 0; i < CONTROLS + threads; i++) {
        callers[i] = (caller){.client = i < CONTROLS ? control : client, .number = i};
        assert_int_equal(pthread_create(&callers[i].thread, nullptr, run, &callers[i]), 0);
    }
    int promoted = fail_over(&t);
    assert_true(promoted >= 0);
    int lost = report(topology_server(&t, promoted), "by default", CONTROLS, CONTROLS + threads);
    int lost_unconfirmed = report(topology_server(&t, promoted), "with replicas=0", 0, CONTROLS);
    hf_close(client, 0);
    hf_close(control, 0);
    topology_stop(&t);
    return lost > 0 || lost_unconfirmed == 0;
}
