/* SPDX-License-Identifier: MIT */
/*
 * Random schedules. Peers acquire, wait, release and cancel, while messages are delayed or lost, peers are stopped and
 * operators break locks. These rules are checked after every step:
 *
 *   exclusion   no two incompatible grants are within their local deadlines
 *   fence       exclusive fences of a name rise in the order of grants
 *   deadline    no local deadline is later than the expiry in the store (contract 1, 7, 8)
 *   liveness    on a fault-free network, no waiter sleeps for long while it could be granted (contract 6)
 *   orphan      an idle handle has no claim in the store, unless a message or release of its client is pending
 *   clean       the store is empty after all peers have finished and the leases have ended (contract 2, 3, 4)
 *
 *   timeline_schedule [--unordered] [--seed N] [--steps N]
 *
 * With --unordered the peers use local queues, and have two handles per name. The seed determines the whole run. The
 * first violation ends it, and prints the seed and the end of the log.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <holdfast.h>

#include "core/timeline/sim.h"

#define PEERS 5
#define SLOTS (2 * PEERS * NAMES)
#define BROKEN_MS 2000
#define NAMES 3
#define WATCHDOG_MS 600
#define ROUND_STEPS 2000
#define WAKE_SLACK_MS 90 /* three round trips of a fault-free network; below a third of a lease */

enum state { SLOT_IDLE, SLOT_ACQUIRING, SLOT_HELD, SLOT_RELEASING };

typedef struct slot {
    sim_peer  *peer;
    hf_lock   *lock;
    char       note[3]; /* the peer's letter and the handle's number */
    int        name, kind, mode;
    int64_t    weight;
    enum state state;
    int64_t    fence;
    int64_t    free_since_ms; /* since when the store could grant the claim; -1: it cannot */
} slot;

static slot     slots[SLOTS];
static size_t   slot_count;
static int64_t  top_fence[NAMES];
static bool     fault_free;
static int64_t  broken_until_ms; /* until then a holder may not know that its grant was broken */
static uint64_t seed = 1, grants, violations;

static const struct {
    const char *text;
    int64_t     limit;
} names[NAMES] = {{"mutex", 1}, {"rw", 1}, {"permits", 3}};

static void violation(const char *rule, const slot *s)
{
    const char *log = sim_text();
    size_t      len = strlen(log);

    violations++;
    printf("violation of %s by %c on %s at %" PRId64 " ms, seed %" PRIu64 "\n%s\n", rule, s->peer->letter,
           names[s->name].text, sim_now_ms(), seed, log + (len > 6000 ? len - 6000 : 0));
    exit(1);
}

static bool compatible(const slot *a, const slot *b)
{
    if (a->kind == HF_KIND_SEMAPHORE)
        return true; /* check_exclusion() sums the permits */
    return a->mode == HF_MODE_SHARED && b->mode == HF_MODE_SHARED;
}

static bool valid(const slot *s)
{
    return s->state == SLOT_HELD && hf_left(s->lock) > 0;
}

static void check_exclusion(void)
{
    int64_t permits = 0;

    for (size_t i = 0; i < slot_count; i++) {
        if (!valid(&slots[i]))
            continue;
        if (slots[i].kind == HF_KIND_SEMAPHORE && (permits += slots[i].weight) > names[slots[i].name].limit)
            violation("exclusion", &slots[i]);
        for (size_t j = i + 1; j < slot_count; j++)
            if (slots[j].name == slots[i].name && valid(&slots[j]) && !compatible(&slots[i], &slots[j]))
                violation("exclusion", &slots[j]);
    }
}

/* A snapshot of the store, to compare with the clients' state. */
typedef struct store_view {
    int64_t left_ms[SLOTS]; /* by fence; -1: not there */
    bool    in[SLOTS];      /* granted in the store */
    size_t  granted[NAMES];
    size_t  rows;
} store_view;

static slot *slot_of_entry(const hf_entry *entry)
{
    for (size_t i = 0; i < slot_count; i++)
        if (strlen(names[slots[i].name].text) == entry->name_len &&
            memcmp(names[slots[i].name].text, entry->name, entry->name_len) == 0 &&
            strcmp(entry->holder.note, slots[i].note) == 0)
            return &slots[i];
    return NULL;
}

/* A claim must not exist if its handle is idle and its client has no message in flight and no pending release. */
static bool is_orphan(const slot *s)
{
    hf_snapshot snapshot = {.size = sizeof snapshot};

    if (s->state != SLOT_IDLE || s->peer->stopped || sim_busy(s->peer))
        return false;
    hf_stats(s->peer->client, &snapshot);
    return snapshot.undelivered == 0;
}

static bool record_entry(const hf_entry *entry, void *arg)
{
    store_view *f = arg;
    slot       *s = slot_of_entry(entry);

    f->rows++;
    for (int i = 0; i < NAMES; i++)
        if (entry->held && strlen(names[i].text) == entry->name_len &&
            memcmp(names[i].text, entry->name, entry->name_len) == 0)
            f->granted[i]++;
    if (s == NULL)
        return true;
    if (is_orphan(s))
        violation("orphan", s);
    if (s->state == SLOT_HELD && s->fence != entry->fence)
        return true; /* an older claim of the same handle that is being released */
    f->left_ms[s - slots] = entry->holder.left_ms;
    f->in[s - slots] = entry->held;
    return true;
}

static void inspect_store(store_view *f)
{
    memset(f, 0, sizeof *f);
    for (size_t i = 0; i < slot_count; i++)
        f->left_ms[i] = -1;
    sim_list(record_entry, f);
}

static void check_deadlines(const store_view *f)
{
    for (size_t i = 0; i < slot_count; i++)
        if (valid(&slots[i]) && hf_left(slots[i].lock) > f->left_ms[i])
            violation("deadline", &slots[i]);
}

static void check_liveness(const store_view *f)
{
    for (size_t i = 0; i < slot_count; i++) {
        slot *s = &slots[i];
        if (!fault_free || s->state != SLOT_ACQUIRING || !(f->in[i] || f->granted[s->name] == 0))
            s->free_since_ms = -1;
        else if (s->free_since_ms < 0)
            s->free_since_ms = sim_now_ms();
        else if (sim_now_ms() - s->free_since_ms > WAKE_SLACK_MS)
            violation("liveness", s);
    }
}

static void check(void)
{
    store_view f;

    inspect_store(&f);
    if (sim_now_ms() > broken_until_ms) {
        check_exclusion();
        check_deadlines(&f);
    }
    check_liveness(&f);
}

static void acquired(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    slot *s = arg;

    (void)lock;
    (void)err;
    s->state = status == HF_OK ? SLOT_HELD : SLOT_IDLE;
    if (status != HF_OK)
        return;
    grants++;
    s->fence = grant->fence;
    sim_log(s->peer->letter, "has %s fence=%" PRId64, names[s->name].text, grant->fence);
    if (s->mode == HF_MODE_EXCLUSIVE && grant->fence <= top_fence[s->name] && sim_now_ms() > broken_until_ms)
        violation("fence", s);
    if (grant->fence > top_fence[s->name])
        top_fence[s->name] = grant->fence;
}

static void released(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    slot *s = arg;

    (void)lock;
    (void)status;
    (void)grant;
    (void)err;
    s->state = SLOT_IDLE;
}

static void slot_act(slot *s)
{
    static const int64_t waits_ms[] = {0, 40, 300, 1500, 10000};

    if (s->peer->stopped)
        return;
    if (s->state == SLOT_IDLE) {
        s->state = SLOT_ACQUIRING;
        hf_acquire_start(s->lock, waits_ms[sim_random(5)], acquired, s);
    } else if (s->state == SLOT_HELD) {
        s->state = SLOT_RELEASING;
        hf_release_start(s->lock, released, s);
    } else if (s->state == SLOT_ACQUIRING && sim_random(20) == 0) {
        hf_cancel(s->lock);
    }
}

static void inject_fault(void)
{
    slot    *s = &slots[sim_random(slot_count)];
    sim_net *n = &s->peer->net;

    switch (sim_random(10)) {
    case 0:
        n->lose_requests = (int)sim_random(3);
        break;
    case 1:
        n->lose_replies = (int)sim_random(3);
        break;
    case 2:
        n->lose_notifications = (int)sim_random(4);
        break;
    case 3:
        n->late_ms = (int64_t)sim_random(900);
        break;
    case 7:
        n->cuts = (int)sim_random(3);
        n->late_ms = (int64_t)sim_random(190);
        break;
    case 4:
        n->out_ms = (int64_t)sim_random(60);
        n->in_ms = (int64_t)sim_random(60);
        break;
    case 5:
        s->peer->stopped = true;
        break;
    case 6:
        if (sim_random(4) == 0) {
            broken_until_ms = sim_now_ms() + BROKEN_MS;
            sim_break(names[s->name].text);
        }
        break;
    default:
        sim_continue(s->peer);
        break;
    }
}

static void step(void)
{
    slot_act(&slots[sim_random(slot_count)]);
    if (!fault_free && sim_random(8) == 0)
        inject_fault();
    sim_run(sim_now_ms() + (int64_t)sim_random(12));
    check();
}

static void heal(void)
{
    for (size_t i = 0; i < slot_count; i++) {
        sim_continue(slots[i].peer);
        slots[i].peer->net = (sim_net){.out_ms = 2, .in_ms = 2};
    }
}

/* After all peers have released, the store must be empty. */
static void check_clean(void)
{
    store_view f;

    heal();
    sim_run(sim_now_ms() + 12000);
    for (size_t i = 0; i < slot_count; i++)
        if (slots[i].state == SLOT_HELD) {
            slots[i].state = SLOT_RELEASING;
            hf_release_start(slots[i].lock, released, &slots[i]);
        }
    sim_run(sim_now_ms() + 12000);
    for (size_t i = 0; i < slot_count; i++)
        if (slots[i].state != SLOT_IDLE)
            violation("clean: still busy", &slots[i]);
    inspect_store(&f);
    if (f.rows > 0)
        violation("clean", &slots[0]);
}

static void slot_make(size_t i)
{
    slot      *s = &slots[i];
    hf_options options = HF_OPTIONS_INIT;

    memset(s, 0, sizeof *s);
    s->note[0] = (char)('A' + i / NAMES % PEERS);
    s->note[1] = (char)('0' + i / NAMES / PEERS);
    s->peer = sim_peer_get(s->note[0], WATCHDOG_MS, 0);
    s->name = (int)(i % NAMES);
    s->kind = s->name + 1;
    s->mode = s->kind == HF_KIND_MUTEX       ? HF_MODE_EXCLUSIVE
              : s->kind == HF_KIND_SEMAPHORE ? HF_MODE_COUNTED
              : sim_random(2) == 0           ? HF_MODE_EXCLUSIVE
                                             : HF_MODE_SHARED;
    s->weight = s->kind == HF_KIND_SEMAPHORE ? 1 + (int64_t)sim_random(3) : 1;
    s->free_since_ms = -1;
    options.owner = HF_OWNER_HANDLE;
    options.note = s->note;
    options.lease_ms = sim_random(4) == 0 ? 300 + (int64_t)sim_random(600) : 0;
    options.weight = s->kind == HF_KIND_SEMAPHORE ? s->weight : 0;
    if (s->kind == HF_KIND_MUTEX)
        hf_mutex(&s->lock, s->peer->client, names[s->name].text, &options, NULL);
    else if (s->kind == HF_KIND_SEMAPHORE)
        hf_semaphore(&s->lock, s->peer->client, names[s->name].text, names[s->name].limit, &options, NULL);
    else if (s->mode == HF_MODE_SHARED)
        hf_reader(&s->lock, s->peer->client, names[s->name].text, &options, NULL);
    else
        hf_writer(&s->lock, s->peer->client, names[s->name].text, &options, NULL);
}

/* One simulation. Fault-free rounds check liveness, and the others check safety. */
static void run_round(uint64_t round_seed, uint64_t steps, bool unordered)
{
    seed = round_seed;
    sim_begin(seed, false);
    slot_count = unordered ? SLOTS : SLOTS / 2;
    if (unordered)
        sim_unordered();
    else if (round_seed % 2 == 0)
        sim_leased_places();
    fault_free = seed % 3 == 0;
    broken_until_ms = -1;
    memset(top_fence, 0, sizeof top_fence);
    for (size_t i = 0; i < slot_count; i++)
        slot_make(i);
    for (size_t i = 0; i < slot_count; i++)
        slots[i].peer->net = (sim_net){.out_ms = (int64_t)sim_random(15), .in_ms = (int64_t)sim_random(15)};
    for (uint64_t i = 0; i < steps; i++)
        step();
    check_clean();
    sim_end();
    for (size_t i = 0; i < slot_count; i++)
        hf_free(slots[i].lock);
}

int main(int argc, char **argv)
{
    uint64_t first = 1, steps = 1000000, done = 0;
    bool     unordered = false;

    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--unordered") == 0)
            unordered = true;
        else if (strcmp(argv[i], "--seed") == 0 && i + 1 < argc)
            first = strtoull(argv[++i], NULL, 10);
        else if (strcmp(argv[i], "--steps") == 0 && i + 1 < argc)
            steps = strtoull(argv[++i], NULL, 10);
    }
    while (done < steps) {
        uint64_t now = steps - done < ROUND_STEPS ? steps - done : ROUND_STEPS;
        run_round(first + done / ROUND_STEPS, now, unordered);
        done += now;
    }
    printf("%" PRIu64 " steps, %" PRIu64 " grants, %" PRIu64 " violations\n", done, grants, violations);
    return 0;
}
