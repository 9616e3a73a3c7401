/* SPDX-License-Identifier: MIT */
/* See turns.h. Workers are forked before the process has a client or a second thread. */
#include "turns.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define NAME "hand-off"
#define SAMPLES_MAX 20000

typedef struct shared_state {
    atomic_int ready, go;
    /* Guarded by the lock under test. */
    int        last; /* the previous holder */
    int64_t    released_us;
    int        turns, count;
    double     took_us[SAMPLES_MAX];
} shared_state;

typedef struct worker {
    pthread_t          thread;
    shared_state      *shared_state;
    const turns_setup *setup;
    redis_server      *server;
    hf_client         *client;
    int                id;
} worker;

static void wait_for_start(shared_state *s)
{
    atomic_fetch_add(&s->ready, 1);
    while (!atomic_load(&s->go))
        bench_sleep_us(500);
}

/* Runs while the worker holds the lock. Returns false when there are enough samples. */
static bool take_turn(const worker *w)
{
    shared_state *s = w->shared_state;
    int64_t       entered_us = bench_now_us();
    bool          more;

    if (s->last != w->id && s->last != 0 && s->count < w->setup->wanted)
        s->took_us[s->count++] = (double)(entered_us - s->released_us);
    s->turns++;
    more = s->count < w->setup->wanted;
    if (more)
        bench_sleep_us(w->setup->hold_us);
    s->last = w->id;
    s->released_us = bench_now_us();
    return more;
}

static void *holdfast_run(void *arg)
{
    const worker *w = arg;
    hf_lock      *lock = bench_mutex(w->client, NAME, HF_OPTIONS(.fair = w->setup->fair));
    hf_error      err;
    bool          more = true;

    wait_for_start(w->shared_state);
    while (more) {
        bench_must(hf_acquire(lock, 120000, NULL, &err), &err, "acquire");
        more = take_turn(w);
        bench_must(hf_release(lock, &err), &err, "release");
        bench_sleep_us(w->setup->pause_us);
    }
    hf_free(lock);
    return NULL;
}

static void bare_acquire(redisContext *commands, redisContext *pubsub, const bare_pair *pair)
{
    for (;;) {
        redisReply *reply = bare_send(commands, &pair->acquire);
        bool        granted = bare_granted(reply);
        freeReplyObject(reply);
        if (granted)
            return;
        if (redisGetReply(pubsub, (void **)&reply) != REDIS_OK)
            _exit(1);
        freeReplyObject(reply);
    }
}

static void bare_run(const worker *w)
{
    bare_pair     pair = bare_capture(w->server, NAME);
    redisContext *commands = bare_connect(w->server);
    redisContext *pubsub = bare_connect(w->server);
    bool          more = true;

    freeReplyObject(redisCommand(pubsub, "SUBSCRIBE redisson_lock__channel:{%s}", NAME));
    wait_for_start(w->shared_state);
    while (more) {
        bare_acquire(commands, pubsub, &pair);
        more = take_turn(w);
        freeReplyObject(bare_send(commands, &pair.release));
        bench_sleep_us(w->setup->pause_us);
    }
    redisFree(commands);
    redisFree(pubsub);
    bare_free(&pair);
}

static int process_run(worker *first)
{
    worker all[64];
    int    threads = first->setup->threads;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (first->setup->bare) {
        bare_run(first);
        return 0;
    }
    first->client = redis_client(first->server);
    for (int i = 0; i < threads; i++) {
        all[i] = *first;
        all[i].id += i;
        pthread_create(&all[i].thread, NULL, holdfast_run, &all[i]);
    }
    for (int i = 0; i < threads; i++)
        pthread_join(all[i].thread, NULL);
    bench_must(hf_close(first->client, 2000), NULL, "close");
    return 0;
}

/* Bare workers start one at a time, because each briefly takes the lock to capture its commands. */
static void start_processes(redis_server *server, const turns_setup *setup, shared_state *s)
{
    for (int i = 0; i < setup->processes; i++) {
        worker w = {.shared_state = s, .setup = setup, .server = server, .id = 1 + i * setup->threads};
        if (fork() == 0)
            _exit(process_run(&w)); /* exit() would flush the parent's buffered output again */
        while (setup->bare && atomic_load(&s->ready) <= i)
            bench_sleep_us(1000);
    }
    while (atomic_load(&s->ready) < setup->processes * setup->threads)
        bench_sleep_us(1000);
}

turns_result turns_run(redis_server *server, const turns_setup *setup)
{
    shared_state *s = mmap(NULL, sizeof *s, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    turns_result  result = {0};
    int           failed = 0;

    start_processes(server, setup, s);
    redis_reset_stats(server);
    atomic_store(&s->go, 1);
    for (int i = 0; i < setup->processes; i++) {
        int status;
        wait(&status);
        failed |= status;
    }
    bench_must(failed ? HF_EUNREACHABLE : HF_OK, NULL, "worker process");
    result.commands = (double)redis_commands(server) / s->turns;
    result.script_us = script_time_us(server) / s->turns;
    result.median_us = bench_quantile(s->took_us, (size_t)s->count, 0.5);
    result.p90_us = bench_quantile(s->took_us, (size_t)s->count, 0.9);
    result.longest_us = bench_quantile(s->took_us, (size_t)s->count, 1);
    munmap(s, sizeof *s);
    return result;
}
