/* SPDX-License-Identifier: MIT */
/*
 * The program of ../sets.py, which describes the scenes: calls for several locks, beside neighbours who want the same.
 *
 *   peers_sets URL all|sorted SCENE KIND WORK_MS LEASE_MS SECONDS
 *
 * It prints its counts as JSON.
 */
#include <err.h>
#include <math.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <holdfast.h>

#define CLIENTS 4
#define ITEMS 1000
#define ITEM_STRIDE 617 /* spreads the popular items over the order of the names */
#define ORDER_MIN 5
#define ORDER_MAX 20
#define CALLERS_MAX 200
#define NEIGHBOURS_MAX 4
#define HEAD_START_MS 400 /* of the neighbours */

enum { ACCOUNT_A, ACCOUNT_B };

typedef struct actor {
    void (*act)(struct actor *self);
    int            number;
    hf_client     *client;
    unsigned short random[3];
    pthread_t      thread;
} actor;

typedef struct scene {
    const char *name;
    void (*caller)(actor *self), (*neighbour)(actor *self);
    int  callers, neighbours;
    int  wait_in_works; /* the limit of each call, as a multiple of the time of the work */
    bool is_burst, b_is_stuck;
} scene;

static const scene *playing;
static const char  *kind;
static bool         sorted;
static int64_t      work_ms, lease_ms, begin_ms, end_ms;
static hf_client   *clients[CLIENTS];
static atomic_int   sets, sets_in_time, deposits_in_time, unfinished;
static atomic_bool  callers_have_ended, in_use[ITEMS];

static void check(int status, const hf_error *error)
{
    if (status != HF_OK)
        errx(1, "%s", error->text);
}

static int64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void sleep_works(double works)
{
    usleep((useconds_t)(works * (double)work_ms * 1000));
}

static bool is_measuring(void)
{
    return now_ms() >= begin_ms && now_ms() < end_ms;
}

/* ---- Calls */

static hf_lock *new_lock(hf_client *client, int item, int64_t lease)
{
    const hf_options *options = HF_OPTIONS(.fair = strcmp(kind, "fair") == 0, .lease_ms = lease);
    char              name[32];
    hf_lock          *lock;
    hf_error          error;

    snprintf(name, sizeof name, "%d/%04d", (int)getpid(), item);
    if (strcmp(kind, "semaphore") == 0)
        check(hf_semaphore(&lock, client, name, 1, options, &error), &error);
    else
        check((strcmp(kind, "writer") == 0 ? hf_writer : hf_mutex)(&lock, client, name, options, &error), &error);
    return lock;
}

static bool acquire_each(hf_lock *const locks[], size_t count, double works_between)
{
    int64_t until_ms = now_ms() + playing->wait_in_works * work_ms;

    for (size_t i = 0; i < count; i++) {
        int64_t left_ms = until_ms - now_ms();
        if (hf_acquire(locks[i], left_ms > 0 ? left_ms : HF_NOWAIT, NULL, NULL) != HF_OK) {
            unfinished++;
            return false;
        }
        if (works_between > 0)
            sleep_works(works_between);
    }
    return true;
}

static void work_on(const int items[], size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (atomic_exchange(&in_use[items[i]], true) && lease_ms == 0)
            errx(1, "item %d has two holders", items[i]);
    sleep_works(1);
    for (size_t i = 0; i < count; i++)
        in_use[items[i]] = false;
}

/* Locks the items, works and releases them. Returns false if it did not get them. */
static bool call(const actor *self, const int items[], size_t count, bool as_set, double works_between)
{
    hf_lock *locks[ORDER_MAX] = {0}, *all = NULL;
    hf_error error;

    for (size_t i = 0; i < count; i++)
        locks[i] = new_lock(self->client, items[i], lease_ms);
    if (as_set)
        check(hf_all(&all, locks, count, NULL, &error), &error);
    bool granted = as_set ? acquire_each(&all, 1, 0) : acquire_each(locks, count, works_between);
    if (granted)
        work_on(items, count);
    hf_free(all);
    while (count-- > 0) {
        hf_release(locks[count], NULL);
        hf_free(locks[count]);
    }
    return granted;
}

static void call_for_set(const actor *self, const int sorted_items[], size_t count)
{
    if (!call(self, sorted_items, count, !sorted, 0))
        return;
    sets++;
    sets_in_time += is_measuring();
}

/* ---- Scenes */

static void transfer(actor *self)
{
    call_for_set(self, (int[]){ACCOUNT_A, ACCOUNT_B}, 2);
    sleep_works(10 * erand48(self->random));
}

static void transfer_among_three(actor *self)
{
    static const int pairs[3][2] = {{0, 1}, {1, 2}, {0, 2}};

    call_for_set(self, pairs[self->number % 3], 2);
}

static void order(actor *self)
{
    size_t count = ORDER_MIN + (size_t)nrand48(self->random) % (ORDER_MAX - ORDER_MIN + 1);
    bool   wanted[ITEMS] = {false};
    int    items[ORDER_MAX] = {0};

    for (size_t chosen = 0; chosen < count;) {
        int item = (int)pow(ITEMS, erand48(self->random)) * ITEM_STRIDE % ITEMS;
        chosen += !wanted[item];
        wanted[item] = true;
    }
    for (int item = 0, at = 0; item < ITEMS; item++)
        if (wanted[item])
            items[at++] = item;
    call_for_set(self, items, count);
}

static void deposit(actor *self)
{
    if (call(self, (int[]){self->number % 2}, 1, false, 0))
        deposits_in_time += is_measuring();
}

static void deposit_and_rest(actor *self)
{
    deposit(self);
    sleep_works(0.5);
}

static void nest_backwards(actor *self)
{
    call(self, (int[]){ACCOUNT_B, ACCOUNT_A}, 2, false, 0.5);
    sleep_works(4 * erand48(self->random));
}

static const scene scenes[] = {
    {"deposits", transfer, deposit, .callers = 1, .neighbours = NEIGHBOURS_MAX, .wait_in_works = 500},
    {"burst", transfer_among_three, .callers = CALLERS_MAX, .wait_in_works = 3000, .is_burst = true},
    {"shop", order, .callers = 32, .wait_in_works = 500},
    {"stuck", transfer, deposit_and_rest, .callers = 8, .neighbours = 1, .wait_in_works = 500, .b_is_stuck = true},
    {"nested", transfer, nest_backwards, .callers = 8, .neighbours = 1, .wait_in_works = 500},
};

/* ---- Playing a scene */

static bool goes_on(const actor *self)
{
    if (self->act == playing->neighbour)
        return !callers_have_ended;
    return !playing->is_burst && now_ms() < end_ms;
}

static void *keep_acting(void *arg)
{
    actor *self = arg;

    do
        self->act(self);
    while (goes_on(self));
    return NULL;
}

static void start(actor *self, void (*act)(actor *), int number, hf_client *client)
{
    *self = (actor){.act = act, .number = number, .client = client};
    for (int i = 0; i < 3; i++)
        self->random[i] = (unsigned short)lrand48();
    if (pthread_create(&self->thread, NULL, keep_acting, self) != 0)
        errx(1, "cannot start a thread");
}

static void play(int64_t seconds)
{
    static actor callers[CALLERS_MAX], neighbours[NEIGHBOURS_MAX];
    hf_error     error;

    if (playing->b_is_stuck)
        check(hf_acquire(new_lock(clients[0], ACCOUNT_B, 0), seconds * 1000, NULL, &error), &error);
    begin_ms = now_ms() + HEAD_START_MS;
    end_ms = begin_ms + seconds * 1000;
    for (int i = 0; i < playing->neighbours; i++)
        start(&neighbours[i], playing->neighbour, i, clients[i / 2]);
    usleep(HEAD_START_MS * 1000);
    for (int i = 0; i < playing->callers; i++)
        start(&callers[i], playing->caller, i, clients[CLIENTS - 1 - i % CLIENTS]);
    for (int i = 0; i < playing->callers; i++)
        pthread_join(callers[i].thread, NULL);
    callers_have_ended = true;
    for (int i = 0; i < playing->neighbours; i++)
        pthread_join(neighbours[i].thread, NULL);
}

static void report(void)
{
    unsigned long long requests = 0;

    for (int i = 0; i < CLIENTS; i++) {
        hf_snapshot stats = {.size = sizeof stats};
        hf_stats(clients[i], &stats);
        requests += stats.attempts + stats.releases;
    }
    printf("{\"sets\": %d, \"deposits\": %d, \"requests_per_set\": %.1f, \"unfinished\": %d}\n", sets_in_time,
           deposits_in_time, (double)requests / (sets > 0 ? sets : 1), unfinished);
}

static const scene *scene_named(const char *name)
{
    for (size_t i = 0; i < sizeof scenes / sizeof scenes[0]; i++)
        if (strcmp(scenes[i].name, name) == 0)
            return &scenes[i];
    errx(64, "there is no scene '%s'", name);
}

int main(int argc, char **argv)
{
    hf_error error;

    if (argc != 8)
        errx(64, "usage: peers_sets URL all|sorted SCENE KIND WORK_MS LEASE_MS SECONDS");
    sorted = strcmp(argv[2], "sorted") == 0;
    playing = scene_named(argv[3]);
    kind = argv[4];
    work_ms = strtol(argv[5], NULL, 10);
    lease_ms = strtol(argv[6], NULL, 10);
    for (int i = 0; i < CLIENTS; i++)
        check(hf_open(&clients[i], argv[1], NULL, &error), &error);
    play(strtol(argv[7], NULL, 10));
    report();
    for (int i = 0; i < CLIENTS; i++)
        hf_close(clients[i], 0);
    return 0;
}
