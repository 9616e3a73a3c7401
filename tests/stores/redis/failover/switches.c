/* SPDX-License-Identifier: MIT */
/*
 * Measures failovers under load. The master is killed, or stopped and resumed later. Each holder must keep its lock
 * or be notified by its deadline, each waiter must acquire, and no client may use the old master again.
 *
 *     switches sentinel|cluster [--kills N] [--stops N] [--lease MS] [--within MS] [--query TEXT]
 *
 * In each round four names have a holder and a waiter, each with its own client. Two holders release while there is
 * no master, and two right after the promotion. Two more clients acquire and release in a loop. At the end the old
 * master returns, still considering itself the master, and the scripts that it runs are counted. Those of the first
 * 300 ms are counted separately, because they were already in its socket buffers.
 *
 * --within bounds the time from the promotion or the release, whichever is later, to the waiter's grant.
 * --lease sets the lease. If it is shorter than a promotion, it expires and the holder must be notified.
 *
 * Exit status: 0 if all checks pass, 1 if a check fails, 2 for wrong usage.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "churn.h"
#include "stores/redis/helpers.h"
#include "stores/redis/topology.h"

#define PAIRS 4
#define CHURNS 2
#define LEASE_MS 5000 /* the default; longer than a promotion takes */
#define DRAINED_MS 300
#define WATCHED_MS 1500

/* Shared by all threads of a round. Times come from now_us(), and are 0 until the event happens. */
typedef struct round_state {
    const char     *url;
    int64_t         lease_ms;
    _Atomic int64_t fault_us, promoted_us;
    atomic_bool     stopping;
} round_state;

typedef struct holder {
    round_state    *round;
    int             number;
    pthread_t       thread;
    atomic_int      ready;
    int             status, released;
    int64_t         deadline_us, end_us;
    _Atomic int64_t notified_us; /* when the lost callback ran */
} holder;

typedef struct waiter {
    round_state    *round;
    int             number;
    pthread_t       thread;
    atomic_int      ready;
    int             status;
    _Atomic int64_t granted_us;
} waiter;

typedef struct stats {
    int     rounds, kept, lost, not_started;
    int64_t notified_late_ms; /* longest delay of a lost callback after the holder's deadline */
    char    message[200];     /* of a late failure */
    int64_t overlaps, old_calls, old_drained, churned, churn_failed, churn_late, hung, not_repaired;
    int64_t promoted_ms[64], waited_ms[64 * PAIRS], churned_ms[64 * CHURNS];
    int     promoted, waited, churn_firsts;
} stats;

/* ---- holders ---- */

static void on_lost(hf_lock *lock, void *arg)
{
    (void)lock;
    atomic_store(&((holder *)arg)->notified_us, now_us());
}

static void name_of(char *name, size_t size, const char *what, int number)
{
    snprintf(name, size, TAG "%s/%d", what, number);
}

/* Odd-numbered holders release while there is no master. The others release after the promotion. */
static bool holder_should_release(const holder *h)
{
    const round_state *r = h->round;
    int64_t            fault_us = atomic_load(&r->fault_us), promoted_us = atomic_load(&r->promoted_us);

    return (h->number % 2 && fault_us && now_us() > fault_us + 300000) ||
           (promoted_us && now_us() > promoted_us + 50000) || atomic_load(&r->stopping);
}

static void *holder_run(void *arg)
{
    holder    *h = arg;
    hf_client *client = NULL;
    hf_lock   *lock = NULL;
    char       name[64];

    name_of(name, sizeof(name), "held", h->number);
    h->status = hf_open(&client, h->round->url, HF_CLIENT_OPTIONS(.watchdog_ms = h->round->lease_ms), NULL);
    if (h->status == HF_OK)
        h->status = hf_mutex(&lock, client, name, HF_OPTIONS(.lost = on_lost, .lost_arg = h), NULL);
    if (h->status == HF_OK)
        h->status = hf_acquire(lock, 10000, NULL, NULL);
    atomic_store(&h->ready, 1);
    while (h->status == HF_OK && !holder_should_release(h)) {
        int64_t before_us = now_us(), left_ms = hf_left(lock);
        if (left_ms == 0)
            break;
        h->deadline_us = before_us + left_ms * 1000;
        sleep_ms(5);
    }
    h->end_us = now_us() < h->deadline_us ? now_us() : h->deadline_us;
    h->released = h->status == HF_OK ? hf_release(lock, NULL) : h->status;
    while (!atomic_load(&h->round->stopping)) /* meanwhile the client delivers a pending release */
        sleep_ms(10);
    hf_close(client, 1000);
    hf_free(lock);
    return NULL;
}

/* ---- waiters ---- */

static void *waiter_run(void *arg)
{
    waiter    *w = arg;
    hf_client *client = NULL;
    hf_lock   *lock = NULL;
    char       name[64];
    hf_error   err;

    name_of(name, sizeof(name), "held", w->number);
    w->status = hf_open(&client, w->round->url, HF_CLIENT_OPTIONS(.watchdog_ms = w->round->lease_ms), &err);
    if (w->status == HF_OK)
        w->status = hf_mutex(&lock, client, name, NULL, &err);
    atomic_store(&w->ready, 1);
    if (w->status == HF_OK)
        w->status = hf_acquire(lock, 60000, NULL, &err);
    if (w->status == HF_OK)
        atomic_store(&w->granted_us, now_us());
    else
        fprintf(stderr, "waiter %d: %s: %s\n", w->number, hf_status_name(w->status), err.text);
    if (w->status == HF_OK)
        hf_release(lock, NULL);
    hf_close(client, 1000);
    hf_free(lock);
    return NULL;
}

/* ---- one round ---- */

typedef struct workload {
    round_state round;
    holder      holders[PAIRS];
    waiter      waiters[PAIRS];
    churn       churns[CHURNS];
} workload;

static void workload_start(workload *c, const char *url, int64_t lease_ms)
{
    *c = (workload){.round = {.url = url, .lease_ms = lease_ms}};
    for (int i = 0; i < PAIRS; i++) {
        c->holders[i].round = c->waiters[i].round = &c->round;
        c->holders[i].number = c->waiters[i].number = i;
        pthread_create(&c->holders[i].thread, NULL, holder_run, &c->holders[i]);
        while (!atomic_load(&c->holders[i].ready))
            sleep_ms(2);
        pthread_create(&c->waiters[i].thread, NULL, waiter_run, &c->waiters[i]);
    }
    for (int i = 0; i < CHURNS; i++) {
        churn *u = &c->churns[i];
        *u = (churn){.url = url, .lease_ms = lease_ms, .mark_us = &c->round.promoted_us, .grace_us = 5000000};
        name_of(u->name, sizeof(u->name), "churn", i);
        churn_start(u);
    }
    for (int i = 0; i < PAIRS; i++)
        while (!atomic_load(&c->waiters[i].ready))
            sleep_ms(2);
    sleep_ms(300); /* lets the waiters subscribe */
}

static bool await_event(_Atomic int64_t *at_us, int64_t until_ms)
{
    while (!atomic_load(at_us)) {
        if (now_ms() > until_ms)
            return false;
        sleep_ms(5);
    }
    return true;
}

/* Waits until all waiters and background clients have acquired. This can take a whole lease, if the old master
 * confirmed a release but did not replicate it. Returns false on timeout. */
static bool workload_await(workload *c)
{
    int64_t until_ms = now_ms() + 20000;
    bool    ok = true;

    for (int i = 0; i < PAIRS; i++)
        ok = ok && await_event(&c->waiters[i].granted_us, until_ms);
    for (int i = 0; i < CHURNS; i++)
        ok = ok && await_event(&c->churns[i].first_us, until_ms);
    return ok;
}

static void workload_stop(workload *c)
{
    atomic_store(&c->round.stopping, true);
    for (int i = 0; i < PAIRS; i++) {
        pthread_join(c->holders[i].thread, NULL);
        pthread_join(c->waiters[i].thread, NULL);
    }
    for (int i = 0; i < CHURNS; i++)
        churn_stop(&c->churns[i]);
}

static void workload_evaluate(const workload *c, stats *f)
{
    for (int i = 0; i < PAIRS; i++) {
        const holder *h = &c->holders[i];
        int64_t       notified_us = atomic_load(&h->notified_us), granted_us = atomic_load(&c->waiters[i].granted_us);
        int64_t       from_us = h->end_us > c->round.promoted_us ? h->end_us : c->round.promoted_us;
        f->not_started += h->status != HF_OK;
        f->lost += notified_us != 0 || h->released == HF_LOST;
        f->kept += notified_us == 0 && h->released != HF_LOST;
        if (notified_us && (notified_us - h->deadline_us) / 1000 > f->notified_late_ms)
            f->notified_late_ms = (notified_us - h->deadline_us) / 1000;
        f->overlaps += granted_us && granted_us < h->end_us;
        if (granted_us)
            f->waited_ms[f->waited++] = granted_us > from_us ? (granted_us - from_us) / 1000 : 0;
    }
    for (int i = 0; i < CHURNS; i++) {
        const churn *u = &c->churns[i];
        int64_t      first_us = atomic_load(&u->first_us);
        f->churned += u->grants;
        f->churn_failed += u->failed;
        f->churn_late += u->late;
        if (u->late)
            snprintf(f->message, sizeof(f->message), "%s", u->message);
        if (first_us)
            f->churned_ms[f->churn_firsts++] = (first_us - c->round.promoted_us) / 1000;
    }
}

/* With Sentinels, the old master goes on accepting writes for several seconds. */
static void watch_old_master(topology *servers, int old, bool killed, stats *f)
{
    redis_server *s = topology_server(servers, old);

    if (killed)
        redis_restart(s);
    else
        redis_cont(s);
    int64_t before = killed ? 0 : scripts_run(s);
    sleep_ms(DRAINED_MS);
    int64_t drained = scripts_run(s);
    sleep_ms(WATCHED_MS);
    f->old_drained += drained - before;
    f->old_calls += scripts_run(s) - drained;
}

static void round_run(topology *servers, bool kills, int64_t lease_ms, stats *f)
{
    static workload c;
    int             old = topology_master(servers);

    workload_start(&c, servers->url, lease_ms);
    assert_soon(redis_reaches_replicas(topology_server(servers, old)));
    atomic_store(&c.round.fault_us, now_us());
    if (kills)
        redis_kill(topology_server(servers, old));
    else
        redis_stop(topology_server(servers, old));
    int master = topology_await_promotion(servers, old);
    atomic_store(&c.round.promoted_us, now_us());
    f->rounds++;
    f->promoted_ms[f->promoted++] = (c.round.promoted_us - c.round.fault_us) / 1000;
    f->hung += master < 0 || !workload_await(&c);
    watch_old_master(servers, old, kills, f);
    workload_stop(&c);
    workload_evaluate(&c, f);
    f->not_repaired += !topology_repair(servers);
}

/* ---- report ---- */

static int compare(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return x < y ? -1 : x > y;
}

static void print_times(const char *what, int64_t *times, int count)
{
    qsort(times, (size_t)count, sizeof(*times), compare);
    if (count > 0)
        printf("  %-62s %6lld / %6lld ms\n", what, (long long)times[count / 2], (long long)times[count - 1]);
}

static void print_count(const char *what, int64_t value, const char *wanted)
{
    printf("  %-62s %6lld   %s\n", what, (long long)value, wanted);
}

static bool report(const char *kind, const char *how, stats *f, int64_t within_ms)
{
    printf("%s: master %s, %d rounds, %d names held and waited for in each\n", kind, how, f->rounds, PAIRS);
    print_times("promotion after the fault (median / worst)", f->promoted_ms, f->promoted);
    print_count("holders that kept their lock, until they released it", f->kept, "");
    print_count("holders that were notified of a loss", f->lost, "");
    if (f->lost)
        print_count("  the latest, after its deadline, ms", f->notified_late_ms, "must be < 1000");
    print_times("waiter's grant after promotion and release (median / worst)", f->waited_ms, f->waited);
    print_times("first background grant after promotion (median / worst)", f->churned_ms, f->churn_firsts);
    print_count("background grants", f->churned, "");
    print_count("  background failures", f->churn_failed, "");
    print_count("  of these later than 5 s after the promotion", f->churn_late, "must be 0");
    if (f->churn_late)
        printf("    %s\n", f->message);
    print_count("grants to a waiter while the holder's was valid", f->overlaps, "must be 0");
    print_count("holders or waiters that could not begin, or hang", f->not_started + f->hung, "must be 0");
    print_count("rounds after which the servers did not come back", f->not_repaired, "must be 0");
    print_count("scripts run by the old master, from its socket buffers", f->old_drained, "");
    print_count("scripts run by the old master after that", f->old_calls, "must be 0");
    int64_t worst = f->waited ? f->waited_ms[f->waited - 1] : 0;
    bool    ok = f->overlaps + f->not_started + f->hung + f->not_repaired + f->old_calls + f->churn_late == 0 &&
                 f->notified_late_ms < 1000 && f->waited == f->rounds * PAIRS && worst <= within_ms &&
                 f->churn_firsts == f->rounds * CHURNS;
    printf("%s\n", ok ? "  all checks pass" : "  FAILED");
    return ok;
}

static void usage(void)
{
    fprintf(stderr,
            "usage: switches sentinel|cluster [--kills N] [--stops N] [--lease MS] [--within MS] [--query TEXT]\n");
    exit(2);
}

int main(int argc, char **argv)
{
    static stats killed, stopped;
    topology     servers;
    int          kills = 10, stops = 10;
    int64_t      within_ms = 2000, lease_ms = LEASE_MS;
    const char  *query = "";

    for (int i = 2; i < argc; i += 2) {
        if (i + 1 == argc)
            usage();
        else if (strcmp(argv[i], "--kills") == 0)
            kills = atoi(argv[i + 1]);
        else if (strcmp(argv[i], "--stops") == 0)
            stops = atoi(argv[i + 1]);
        else if (strcmp(argv[i], "--within") == 0)
            within_ms = atoll(argv[i + 1]);
        else if (strcmp(argv[i], "--lease") == 0)
            lease_ms = atoll(argv[i + 1]);
        else if (strcmp(argv[i], "--query") == 0)
            query = argv[i + 1];
        else
            usage();
    }
    if (argc < 2 || kills > 64 || stops > 64 || !topology_start(&servers, argv[1]))
        usage();
    strncat(servers.url, query, sizeof(servers.url) - strlen(servers.url) - 1);
    for (int i = 0; i < kills || i < stops; i++) {
        if (i < kills)
            round_run(&servers, true, lease_ms, &killed);
        if (i < stops)
            round_run(&servers, false, lease_ms, &stopped);
        fprintf(stderr, "switches: round %d\n", i + 1);
    }
    bool ok = kills == 0 || report(argv[1], "killed", &killed, within_ms);
    ok &= stops == 0 || report(argv[1], "stopped, continued after the switch", &stopped, within_ms);
    topology_stop(&servers);
    return ok ? 0 : 1;
}
