/* SPDX-License-Identifier: MIT */
/* The agent for the C libraries. ../agents.py describes the protocol. */
#include "agent.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define MAX_TURNS 100000
#define MAX_THREADS 256
#define NAME_SIZE 512

typedef struct turn {
    int64_t in_ns, out_ns;
} turn;

static const library *const lib = &agent_library;

static owner **held;
static int     held_count;

static struct workload {
    char       name[NAME_SIZE];
    int        turns, hold_us, pause_us;
    turn       done[MAX_TURNS];
    atomic_int count;
} workload;

static int64_t wall_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static void pairs(const char *name, int ms)
{
    owner  *o = lib->owner_new(name);
    int64_t began_ns = wall_ns(), now_ns, count = 0;

    do {
        lib->acquire(o);
        lib->release(o);
        count++;
        now_ns = wall_ns();
    } while (now_ns < began_ns + ms * INT64_C(1000000));
    printf("ok %lld %lld\n", (long long)count, (long long)(now_ns - began_ns));
    lib->owner_free(o);
}

static void reenter(const char *name, int ms)
{
    owner  *o;
    int64_t began_ns, now_ns, count = 0;

    if (!lib->reentrant) {
        puts("none");
        return;
    }
    o = lib->owner_new(name);
    lib->acquire(o);
    began_ns = wall_ns();
    do {
        for (int i = 0; i < 100; i++, count++) {
            lib->acquire(o);
            lib->release(o);
        }
        now_ns = wall_ns();
    } while (now_ns < began_ns + ms * INT64_C(1000000));
    lib->release(o);
    printf("ok %lld %lld\n", (long long)count, (long long)(now_ns - began_ns));
    lib->owner_free(o);
}

static void hold(const char *prefix, int count)
{
    int64_t began_ns = wall_ns();

    held = calloc((size_t)count, sizeof(*held));
    for (held_count = 0; held_count < count; held_count++) {
        char name[NAME_SIZE + 16];
        snprintf(name, sizeof name, "%s/%d", prefix, held_count);
        held[held_count] = lib->owner_new(name);
        lib->acquire(held[held_count]);
    }
    printf("ok %d %lld\n", count, (long long)(wall_ns() - began_ns));
}

static void release_all(void)
{
    int64_t began_ns = wall_ns();

    for (int i = 0; i < held_count; i++)
        lib->release(held[i]);
    printf("ok %d %lld\n", held_count, (long long)(wall_ns() - began_ns));
    for (int i = 0; i < held_count; i++)
        lib->owner_free(held[i]);
    free(held);
    held = NULL;
    held_count = 0;
}

static void *contend(void *arg)
{
    owner *o = lib->owner_new(workload.name);

    (void)arg;
    for (int i = 0; i < workload.turns; i++) {
        turn t;
        lib->acquire(o);
        t.in_ns = wall_ns();
        if (workload.hold_us > 0)
            usleep((useconds_t)workload.hold_us);
        t.out_ns = wall_ns();
        lib->release(o);
        workload.done[atomic_fetch_add(&workload.count, 1)] = t;
        if (workload.pause_us > 0)
            usleep((useconds_t)workload.pause_us);
    }
    lib->owner_free(o);
    return NULL;
}

static void turns(int threads)
{
    pthread_t thread[MAX_THREADS];

    if (threads > MAX_THREADS || threads * workload.turns > MAX_TURNS)
        agent_fail("turns", "too many");
    atomic_store(&workload.count, 0);
    for (int i = 0; i < threads; i++)
        pthread_create(&thread[i], NULL, contend, NULL);
    for (int i = 0; i < threads; i++)
        pthread_join(thread[i], NULL);
    printf("ok");
    for (int i = 0; i < workload.count; i++)
        printf(" %lld:%lld", (long long)workload.done[i].in_ns, (long long)workload.done[i].out_ns);
    printf("\n");
}

static void execute(const char *command, const char *name, const int n[4])
{
    if (strcmp(command, "pairs") == 0) {
        pairs(name, n[0]);
    } else if (strcmp(command, "reenter") == 0) {
        reenter(name, n[0]);
    } else if (strcmp(command, "hold") == 0) {
        hold(name, n[0]);
    } else if (strcmp(command, "free") == 0) {
        release_all();
    } else if (strcmp(command, "turns") == 0) {
        snprintf(workload.name, sizeof workload.name, "%s", name);
        workload.turns = n[1];
        workload.hold_us = n[2];
        workload.pause_us = n[3];
        turns(n[0]);
    } else if (strcmp(command, "open") == 0) {
        lib->open(name);
        printf("ok %s\n", lib->version());
    } else {
        agent_fail("unknown command", command);
    }
    fflush(stdout);
}

int main(void)
{
    char line[1024], command[16], name[NAME_SIZE];

    while (fgets(line, sizeof line, stdin) != NULL) {
        int n[4] = {0};
        if (sscanf(line, "%15s %511s %d %d %d %d", command, name, &n[0], &n[1], &n[2], &n[3]) >= 2)
            execute(command, name, n);
    }
    return 0;
}
