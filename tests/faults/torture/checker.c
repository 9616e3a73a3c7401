/* SPDX-License-Identifier: MIT */
/*
 * Checks a log of records; see the header. The checker collects the grants by number, computes their ends, sorts
 * them by name and entry time, and sweeps them once. A grant can conflict only with the grants that are valid at its
 * entry.
 */
#include "checker.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <uthash.h>

#define SHOWN_MAX 10
#define SLOW_SLACK_US 1000000 /* allows for scheduling delays */

typedef struct span {
    uint64_t       number;
    record         enter;
    int64_t        end_us; /* validity is [enter.at_us, end_us) */
    int64_t        exit_us;
    int64_t        lost_us;
    int64_t        notified_us; /* by the callback */
    bool           died;
    UT_hash_handle hh;
} span;

typedef struct interval {
    int32_t pid;
    int64_t from_us, to_us;
} interval;

typedef struct checker {
    verdicts *v;
    FILE     *out;
    int       shown;
    span     *by_number;
    span    **sorted; /* by name, then entry */
    size_t    count;
    interval *stops;
    size_t    stop_count;
    record   *data_losses;
    size_t    data_loss_count;
    interval *suspensions; /* pid 0: for all */
    size_t    suspension_count;
    record   *lags;
    size_t    lag_count;
    record   *waits;
    size_t    wait_count;
    int64_t   notify_slack_us;
} checker;

static bool span_valid(const span *s)
{
    return s->end_us > s->enter.at_us;
}

static void print_violation(checker *c, const char *what, const span *a, const span *b)
{
    if (!c->out || c->shown++ >= SHOWN_MAX)
        return;
    fprintf(c->out, "violation: %s on name %" PRId32 "\n", what, a->enter.name);
    for (const span *s = a; s; s = s == a ? b : NULL)
        fprintf(c->out,
                "  pid %" PRId32 " mode %" PRId32 " weight %" PRId64 " fence %" PRId64 " votes %" PRId32
                " from %" PRId64 " to %" PRId64 " us\n",
                s->enter.pid, s->enter.mode, s->enter.weight, s->enter.fence, s->enter.votes, s->enter.at_us,
                s->end_us);
}

/* ------------------------------------------------------------------ collecting -------------------------------- */

static void span_enter(checker *c, const record *r)
{
    span *s;

    HASH_FIND(hh, c->by_number, &r->grant, sizeof(r->grant), s);
    if (s || !(s = calloc(1, sizeof(*s)))) {
        c->v->bad_records++;
        return;
    }
    s->number = r->grant;
    s->enter = *r;
    s->end_us = r->deadline_us;
    s->exit_us = INT64_MAX;
    s->lost_us = INT64_MAX;
    s->notified_us = INT64_MAX;
    HASH_ADD(hh, c->by_number, number, sizeof(s->number), s);
}

static void span_event(checker *c, const record *r)
{
    span *s;

    HASH_FIND(hh, c->by_number, &r->grant, sizeof(r->grant), s);
    if (!s) {
        c->v->bad_records++;
        return;
    }
    if (r->type == RECORD_EXTENDED && r->deadline_us > s->end_us)
        s->end_us = r->deadline_us;
    else if (r->type == RECORD_EXIT && r->at_us < s->exit_us)
        s->exit_us = r->at_us;
    else if (r->type == RECORD_LOST && r->at_us < s->lost_us)
        s->lost_us = r->at_us;
    else if (r->type == RECORD_NOTIFIED && r->at_us < s->notified_us)
        s->notified_us = r->at_us;
}

/* Opens or closes an interval. */
static void interval_event(checker *c, interval *list, size_t *count, const record *r, bool begins)
{
    if (begins) {
        list[(*count)++] = (interval){.pid = r->pid, .from_us = r->at_us, .to_us = INT64_MAX};
        return;
    }
    for (size_t i = *count; i-- > 0;)
        if (list[i].pid == r->pid && list[i].to_us == INT64_MAX) {
            list[i].to_us = r->at_us;
            return;
        }
    c->v->bad_records++;
}

/* Collects a record that belongs to no grant. */
static void event(checker *c, const record *r)
{
    switch (r->type) {
    case RECORD_UPDATE:
        *(r->value ? &c->v->updates : &c->v->refused) += 1;
        break;
    case RECORD_BUSY:
        c->v->busy++;
        break;
    case RECORD_FAILED:
        c->v->failed++;
        break;
    case RECORD_STOP:
    case RECORD_CONT:
        interval_event(c, c->stops, &c->stop_count, r, r->type == RECORD_STOP);
        break;
    case RECORD_SUSPEND:
    case RECORD_RESUME:
        interval_event(c, c->suspensions, &c->suspension_count, r, r->type == RECORD_SUSPEND);
        break;
    case RECORD_DEATH:
        break;
    case RECORD_DATA_LOSS:
        c->data_losses[c->data_loss_count++] = *r;
        break;
    case RECORD_LAG:
        c->lags[c->lag_count++] = *r;
        break;
    case RECORD_CLOCK:
        c->v->clock_set++;
        c->suspensions[c->suspension_count++] = (interval){.from_us = r->at_us, .to_us = r->deadline_us};
        break;
    case RECORD_SLOW_CALL:
        c->waits[c->wait_count++] = *r;
        break;
    default:
        c->v->bad_records++;
    }
}

static void collect(checker *c, const record *all, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const record *r = &all[i];
        switch (r->type) {
        case RECORD_ENTER:
            span_enter(c, r);
            break;
        case RECORD_EXTENDED:
        case RECORD_EXIT:
        case RECORD_LOST:
        case RECORD_NOTIFIED:
            span_event(c, r);
            break;
        default:
            event(c, r);
        }
    }
}

/* Ends each grant at its exit or at the death of its process. Exits come first, so that a released grant does not
 * count as held at the death. */
static void cut_ends(checker *c, const record *all, size_t count)
{
    for (span *s = c->by_number; s; s = s->hh.next)
        if (s->exit_us < s->end_us)
            s->end_us = s->exit_us;
    for (size_t i = 0; i < count; i++) {
        bool held = false;
        if (all[i].type != RECORD_DEATH)
            continue;
        for (span *s = c->by_number; s; s = s->hh.next) {
            if (s->enter.pid != all[i].pid)
                continue;
            s->died |= s->exit_us == INT64_MAX;
            if (s->end_us > all[i].at_us) {
                held |= s->enter.at_us <= all[i].at_us;
                s->end_us = all[i].at_us;
            }
        }
        c->v->deaths++;
        c->v->deaths_held += held;
    }
}

static int span_compare(const void *a, const void *b)
{
    const record *x = &(*(span *const *)a)->enter, *y = &(*(span *const *)b)->enter;

    if (x->name != y->name)
        return x->name < y->name ? -1 : 1;
    return x->at_us < y->at_us ? -1 : x->at_us > y->at_us;
}

static bool sort(checker *c)
{
    c->count = HASH_COUNT(c->by_number);
    c->sorted = calloc(c->count + 1, sizeof(span *));
    if (!c->sorted)
        return false;
    size_t n = 0;
    for (span *s = c->by_number; s; s = s->hh.next)
        c->sorted[n++] = s;
    qsort(c->sorted, n, sizeof(span *), span_compare);
    return true;
}

/* ------------------------------------------------------------------ checking ---------------------------------- */

static bool conflict(const span *a, const span *b)
{
    if (a->enter.owner == b->enter.owner)
        return false;
    return a->enter.mode == RECORD_EXCLUSIVE || b->enter.mode == RECORD_EXCLUSIVE;
}

/* The time at which the grant's request was sent. */
static int64_t begun_us(const span *s)
{
    return s->enter.at_us - (s->enter.lease_ms - s->enter.left_ms) * 1000;
}

static bool intersects(const interval *list, size_t count, int32_t pid, bool own, int64_t from_us, int64_t to_us)
{
    for (size_t i = 0; i < count; i++)
        if ((list[i].pid == pid) == own && list[i].from_us < to_us && list[i].to_us > from_us)
            return true;
    return false;
}

static bool stopped_between(const checker *c, int32_t pid, bool own, int64_t from_us, int64_t to_us)
{
    return intersects(c->stops, c->stop_count, pid, own, from_us, to_us);
}

/* Whether the guarantee was suspended, for this process or for all. */
static bool suspended_between(const checker *c, int32_t pid, int64_t from_us, int64_t to_us)
{
    return intersects(c->suspensions, c->suspension_count, pid, true, from_us, to_us) ||
           intersects(c->suspensions, c->suspension_count, 0, true, from_us, to_us);
}

/* How long the machine stalled within the interval. */
static int64_t lag_between(const checker *c, int64_t from_us, int64_t to_us)
{
    int64_t sum_us = 0;

    for (size_t i = 0; i < c->lag_count; i++) {
        int64_t a = c->lags[i].at_us, b = c->lags[i].deadline_us;
        if (a < from_us)
            a = from_us;
        if (b > to_us)
            b = to_us;
        sum_us += b > a ? b - a : 0;
    }
    return sum_us;
}

/* The number of distinct servers that lost grants of the name that the others did not protect. */
static int data_losses_between(const checker *c, int name, int64_t from_us, int64_t to_us)
{
    uint64_t which = 0;

    for (size_t i = 0; i < c->data_loss_count; i++)
        if (c->data_losses[i].at_us >= from_us && c->data_losses[i].at_us <= to_us &&
            !((uint64_t)c->data_losses[i].value >> (name & 63) & 1))
            which |= 1ULL << (c->data_losses[i].name & 63);
    return __builtin_popcountll(which);
}

/* A grant that does not report its votes had at least a majority. */
static int votes_of(const span *s)
{
    return s->enter.votes > 0 ? s->enter.votes : s->enter.servers / 2 + 1;
}

/* `b` entered while `a` was valid. Each server that voted for both must have lost one of them. */
static void count_conflict(checker *c, const span *a, const span *b)
{
    int64_t from_us = begun_us(a) < begun_us(b) ? begun_us(a) : begun_us(b);
    int     common = votes_of(a) + votes_of(b) - a->enter.servers;

    if (a->enter.servers > 0 && common <= data_losses_between(c, b->enter.name, from_us, b->enter.at_us)) {
        c->v->excused++;
        return;
    }
    if (suspended_between(c, a->enter.pid, from_us, b->enter.at_us)) {
        c->v->excused++;
        return;
    }
    c->v->overlaps++;
    print_violation(c, "two owners at once", a, b);
}

/* The limit was exceeded when `s` joined `n` other grants. */
static void count_excess_permits(checker *c, const span *s, span *const *active, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (suspended_between(c, active[i]->enter.pid, begun_us(active[i]), s->enter.at_us)) {
            c->v->excused++;
            return;
        }
    c->v->overlaps++;
    print_violation(c, "more permits than the limit", s, n ? active[n - 1] : NULL);
}

/* Sweeps one name's grants in order of entry. `active` is large enough for all of them. */
static void sweep_overlaps(checker *c, span **list, size_t count, span **active)
{
    size_t n = 0;

    for (size_t i = 0; i < count; i++) {
        span   *s = list[i];
        int64_t sum = s->enter.weight;
        size_t  kept = 0;
        if (!span_valid(s))
            continue;
        for (size_t k = 0; k < n; k++) {
            if (active[k]->end_us <= s->enter.at_us)
                continue;
            active[kept++] = active[k];
            sum += active[kept - 1]->enter.weight;
            if (conflict(active[kept - 1], s))
                count_conflict(c, active[kept - 1], s);
        }
        n = kept;
        if (s->enter.mode == RECORD_COUNTED && sum > s->enter.limit)
            count_excess_permits(c, s, active, n);
        active[n++] = s;
    }
}

static void sweep_fences(checker *c, span **list, size_t count)
{
    span *last_any = NULL, *last_exclusive = NULL;

    for (size_t i = 0; i < count; i++) {
        span       *s = list[i];
        bool        exclusive = s->enter.mode == RECORD_EXCLUSIVE;
        const span *below = exclusive ? last_any : last_exclusive;
        if (!span_valid(s) || s->enter.mode == RECORD_COUNTED || (s->enter.value & RECORD_CONTINUES))
            continue;
        if (s->enter.value & RECORD_FENCELESS)
            continue;
        if (below && s->enter.fence > 0 && s->enter.fence <= below->enter.fence &&
            suspended_between(c, s->enter.pid, begun_us(s), s->enter.at_us)) {
            c->v->fences_excused++; /* a retry on the new master found a grant from before the failover */
        } else if (s->enter.fence <= 0 || (below && s->enter.fence <= below->enter.fence)) {
            c->v->fence_errors++;
            print_violation(c, "a fence that did not rise", s, below);
        }
        if (!last_any || s->enter.fence > last_any->enter.fence)
            last_any = s;
        if (exclusive && (!last_exclusive || s->enter.fence > last_exclusive->enter.fence))
            last_exclusive = s;
    }
}

static int fence_compare(const void *a, const void *b)
{
    int64_t x = (*(span *const *)a)->enter.fence, y = (*(span *const *)b)->enter.fence;

    return x < y ? -1 : x > y;
}

static void sweep_equal_fences(checker *c, span **list, size_t count, span **scratch)
{
    size_t n = 0;

    for (size_t i = 0; i < count; i++)
        if (!(list[i]->enter.value & RECORD_CONTINUES) && list[i]->enter.fence)
            scratch[n++] = list[i];
    qsort(scratch, n, sizeof(span *), fence_compare);
    for (size_t i = 1; i < n; i++)
        if (scratch[i]->enter.fence == scratch[i - 1]->enter.fence) {
            c->v->fence_errors++;
            print_violation(c, "one fence for two grants", scratch[i - 1], scratch[i]);
        }
}

/* A running holder must learn of a loss before the next holder enters, by the callback or by its release. */
static void sweep_notifications(checker *c, span **list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const span *s = list[i];
        int64_t     known_us = s->notified_us < s->exit_us ? s->notified_us : s->exit_us;
        if ((s->lost_us == INT64_MAX && s->notified_us == INT64_MAX) || known_us == INT64_MAX || s->died)
            continue;
        c->v->notified += s->notified_us != INT64_MAX;
        if (c->notify_slack_us < 0 || stopped_between(c, s->enter.pid, true, s->enter.at_us, known_us) ||
            suspended_between(c, s->enter.pid, begun_us(s), known_us) ||
            data_losses_between(c, s->enter.name, begun_us(s), known_us) > 0)
            continue;
        for (size_t k = i + 1; k < count && list[k]->enter.at_us < known_us; k++) {
            int64_t late_us = known_us - list[k]->enter.at_us;
            if (!conflict(s, list[k]) || !span_valid(list[k]))
                continue;
            c->v->notified_after_next++;
            if (late_us <= c->notify_slack_us + 2 * lag_between(c, s->enter.at_us, known_us))
                break;
            c->v->notified_late++;
            print_violation(c, "a loss reported long after the next grant", s, list[k]);
            break;
        }
    }
}

/* How long a holder may have been unable to renew: it was still acquiring, it was stopped, or the machine stalled. */
static int64_t stalled_between(const checker *c, const span *s, int64_t from_us, int64_t to_us)
{
    int64_t sum_us = MAX(0, s->enter.at_us - MAX(from_us, begun_us(s))) + 2 * lag_between(c, from_us, to_us);

    for (size_t i = 0; i < c->stop_count; i++)
        if (c->stops[i].pid == s->enter.pid)
            sum_us += MAX(0, MIN(c->stops[i].to_us, to_us) - MAX(c->stops[i].from_us, from_us));
    return sum_us;
}

/* A loss that only the release reports does not count: a repeated release may find nothing. */
static void check_lease(checker *c, const span *s)
{
    const record *e = &s->enter;
    int64_t       lease_us = e->lease_ms * 1000, owed_us = e->asked_us + lease_us * 4 / 5;
    int64_t       lost_us = MIN(s->lost_us, s->notified_us);
    bool          lost = lost_us < s->exit_us;

    if (!(e->value & RECORD_WHOLE_LEASE) || (e->value & RECORD_CONTINUES) ||
        suspended_between(c, e->pid, e->asked_us, lost ? lost_us : e->at_us))
        return;
    if (lost && lost_us < owed_us) {
        c->v->cut_short++;
        print_violation(c, "a loss well before the end of the lease", s, NULL);
    } else if (e->at_us + e->left_ms * 1000 < owed_us) {
        c->v->cut_short++;
        print_violation(c, "a shorter lease than was asked for", s, NULL);
    } else if (lost && (e->value & RECORD_RENEWED) && (e->value & RECORD_ONLY_STALLS) &&
               stalled_between(c, s, lost_us - lease_us, lost_us) < lease_us / 4) {
        c->v->unrenewed++;
        print_violation(c, "a loss without a long stall", s, NULL);
    }
}

/* Counts the calls that exceeded their time limit. */
static void check_slow_calls(checker *c)
{
    int64_t slack_us = c->notify_slack_us > SLOW_SLACK_US ? c->notify_slack_us : SLOW_SLACK_US;

    for (size_t i = 0; i < c->wait_count; i++) {
        const record *r = &c->waits[i];
        int64_t       over_us = r->deadline_us - r->at_us - r->left_ms * 1000;
        if (stopped_between(c, r->pid, true, r->at_us, r->deadline_us) ||
            over_us <= slack_us + 2 * lag_between(c, r->at_us, r->deadline_us))
            continue;
        c->v->slow++;
        if (c->out && c->shown++ < SHOWN_MAX)
            fprintf(c->out,
                    "violation: a call on name %" PRId32 " of pid %" PRId32 " took %" PRId64
                    " us longer than its limit of %" PRId64 " ms\n",
                    r->name, r->pid, over_us, r->left_ms);
    }
}

static void sweep(checker *c)
{
    span **scratch = calloc(c->count + 1, sizeof(span *));

    if (!scratch) {
        c->v->bad_records++;
        return;
    }
    for (size_t from = 0, to; from < c->count; from = to) {
        for (to = from; to < c->count && c->sorted[to]->enter.name == c->sorted[from]->enter.name; to++)
            ;
        sweep_overlaps(c, c->sorted + from, to - from, scratch);
        sweep_fences(c, c->sorted + from, to - from);
        sweep_equal_fences(c, c->sorted + from, to - from, scratch);
        sweep_notifications(c, c->sorted + from, to - from);
    }
    free(scratch);
}

/* ------------------------------------------------------------------ statistics -------------------------------- */

static void count_loss(checker *c, const span *s)
{
    c->v->lost++;
    if (stopped_between(c, s->enter.pid, true, s->enter.at_us, s->lost_us))
        c->v->lost_stopped++;
    else if (!(s->enter.value & RECORD_RENEWED))
        c->v->lost_fixed++;
    else if (stopped_between(c, s->enter.pid, false, s->enter.at_us, s->lost_us))
        c->v->lost_other_stopped++;
    else
        c->v->lost_otherwise++;
}

static int double_compare(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;

    return x < y ? -1 : x > y;
}

static void stats(checker *c)
{
    double *validity = calloc(c->count + 1, sizeof(double));
    size_t  n = 0;

    for (size_t i = 0; i < c->count && validity; i++) {
        const span *s = c->sorted[i];
        if (s->lost_us != INT64_MAX)
            count_loss(c, s);
        if (s->enter.value & RECORD_CONTINUES)
            continue;
        c->v->grants++;
        c->v->grants_of[s->enter.mode & 3]++;
        c->v->votes[s->enter.votes < 0 || s->enter.votes > 9 ? 0 : s->enter.votes]++;
        c->v->expired_at_entry += !span_valid(s) && s->enter.left_ms <= 0;
        if (s->enter.left_ms > s->enter.lease_ms) {
            c->v->overlong++;
            print_violation(c, "more time reported than the lease", s, NULL);
        }
        validity[n++] = (double)s->enter.left_ms / (double)(s->enter.lease_ms ? s->enter.lease_ms : 1);
    }
    c->v->data_losses = c->data_loss_count;
    qsort(validity, n, sizeof(double), double_compare);
    c->v->median_validity = n ? validity[n / 2] : 0;
    free(validity);
    for (size_t i = 0; i < c->stop_count; i++) {
        bool held = false;
        for (size_t k = 0; k < c->count && !held; k++)
            held = c->sorted[k]->enter.pid == c->stops[i].pid && c->sorted[k]->enter.at_us <= c->stops[i].from_us &&
                   c->sorted[k]->end_us > c->stops[i].from_us;
        c->v->stops++;
        c->v->stops_held += held;
    }
}

static bool arrays_alloc(checker *c, size_t count)
{
    c->stops = calloc(count + 1, sizeof(interval));
    c->suspensions = calloc(count + 1, sizeof(interval));
    c->data_losses = calloc(count + 1, sizeof(record));
    c->lags = calloc(count + 1, sizeof(record));
    c->waits = calloc(count + 1, sizeof(record));
    return c->stops && c->suspensions && c->data_losses && c->lags && c->waits;
}

static void arrays_free(checker *c)
{
    free(c->sorted);
    free(c->stops);
    free(c->suspensions);
    free(c->data_losses);
    free(c->lags);
    free(c->waits);
}

void checker_run(const record *all, size_t count, int64_t notify_slack_ms, verdicts *v, FILE *out)
{
    checker c = {.v = v, .out = out, .notify_slack_us = notify_slack_ms < 0 ? -1 : notify_slack_ms * 1000};
    span   *s, *next;

    memset(v, 0, sizeof(*v));
    if (!arrays_alloc(&c, count)) {
        arrays_free(&c);
        v->bad_records++;
        return;
    }
    collect(&c, all, count);
    cut_ends(&c, all, count);
    if (sort(&c)) {
        sweep(&c);
        for (size_t i = 0; i < c.count; i++)
            check_lease(&c, c.sorted[i]);
        check_slow_calls(&c);
        stats(&c);
    } else {
        v->bad_records++;
    }
    v->suspensions = c.suspension_count - v->clock_set;
    for (size_t i = 0; i < c.suspension_count; i++)
        if (c.suspensions[i].pid == 0 && c.suspensions[i].to_us != INT64_MAX)
            v->suspended_us += c.suspensions[i].to_us - c.suspensions[i].from_us;
    HASH_ITER (hh, c.by_number, s, next) {
        HASH_DEL(c.by_number, s);
        free(s);
    }
    arrays_free(&c);
}

bool checker_clean(const verdicts *v)
{
    return v->overlaps == 0 && v->fence_errors == 0 && v->overlong == 0 && v->bad_records == 0 &&
           v->notified_late == 0 && v->slow == 0 && v->cut_short == 0 && v->unrenewed == 0;
}
