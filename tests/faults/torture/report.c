/* SPDX-License-Identifier: MIT */
/* The report of a run; see the header. */
#include "report.h"

#include <stdio.h>

static const char *const kind_names[] = {"mutex", "fair mutex", "reader or writer", "semaphore", "name of a pair"};

static unsigned long unexpected(const run *r)
{
    return atomic_load(&r->shared->unexpected);
}

/* No lock could prevent the updates that were lost while the guarantee was suspended. */
static uint64_t updates_lost_inside(const findings *f)
{
    return f->v.excused > 0 ? 0 : (uint64_t)f->updates_lost;
}

uint64_t report_violations(const run *r, const findings *f)
{
    const verdicts *v = &f->v;

    return v->overlaps + v->fence_errors + v->overlong + v->cut_short + v->unrenewed +
           atomic_load(&r->shared->unreported) + v->notified_late + v->slow + v->bad_records + unexpected(r) +
           updates_lost_inside(f) + (uint64_t)(f->crashed + f->stuck + f->leftovers) + f->nemesis_failed;
}

bool report_passed(const run *r, const findings *f)
{
    if (r->control)
        return f->v.overlaps > 0 && f->updates_lost > 0 && f->crashed == 0;
    if (r->must_break && f->v.excused == 0)
        return false;
    return report_violations(r, f) == 0 && f->v.median_validity >= r->min_validity &&
           (int64_t)f->v.grants >= r->min_grants;
}

/* ------------------------------------------------------------------ the table --------------------------------- */

static void row(const char *what, uint64_t value, const char *wanted)
{
    printf("  %-58s %10llu%s%s\n", what, (unsigned long long)value, *wanted ? "   " : "", wanted);
}

static void print_operations(const run *r, const verdicts *v)
{
    row("grants", v->grants, (int64_t)v->grants < r->min_grants ? "fewer than --min-grants" : "");
    row("  exclusive", v->grants_of[RECORD_EXCLUSIVE], "");
    row("  shared", v->grants_of[RECORD_SHARED], "");
    row("  counted", v->grants_of[RECORD_COUNTED], "");
    for (int i = 1; i < 10; i++)
        if (v->votes[i])
            printf("  grants with %d votes %*s %10llu\n", i, 37, "", (unsigned long long)v->votes[i]);
    for (int i = 0; i < 5; i++) {
        char text[64];
        bool lacks = atomic_load(&r->shared->unsupported_kinds) >> i & 1;
        snprintf(text, sizeof(text), "rounds with a %s%s", kind_names[i], lacks ? " (this store has none)" : "");
        row(text, atomic_load(&r->shared->rounds[i]), "");
    }
    row("re-entries", atomic_load(&r->shared->reentries), "");
    row("acquires that ended busy", v->busy, "");
    row("acquires and releases that failed", v->failed, "");
    for (int i = 1; i < 16; i++)
        if (atomic_load(&r->shared->statuses[i]))
            printf("    %-56s %10lu\n", hf_status_name(-i), atomic_load(&r->shared->statuses[i]));
}

static void print_faults(const schedule *s, _Atomic(int64_t) *injected)
{
    for (int i = 0; i < s->kinds; i++) {
        char text[80];
        snprintf(text, sizeof(text), "%s", s->faults[i].name);
        if (atomic_load(&injected[i]) > 0)
            row(text, (uint64_t)atomic_load(&injected[i]), s->faults[i].description);
    }
}

static void print_losses(const verdicts *v)
{
    row("processes killed while they held a lock", v->deaths_held, "");
    row("processes stopped while they held a lock", v->stops_held, "");
    row("grants that were lost", v->lost, "");
    row("  the holder was stopped", v->lost_stopped, "");
    row("  a fixed lease expired", v->lost_fixed, "");
    row("  another process was stopped meanwhile", v->lost_other_stopped, "");
    row("  otherwise", v->lost_otherwise, "");
    row("losses reported by callback", v->notified, "");
    row("  just after the next grant", v->notified_after_next, "");
    row("grants that had expired when first polled", v->expired_at_entry, "");
    row("updates accepted", v->updates, "");
    row("updates refused for their fence", v->refused, "");
    row("times that a server lost data", v->data_losses, "");
    row("times that this machine's clock was set forward", v->clock_set, "");
    row("times that a fault suspended the guarantee", v->suspensions, "");
    row("  seconds suspended for all processes", (uint64_t)(v->suspended_us / 1000000), "");
}

static void print_verdicts(const run *r, const findings *f)
{
    const verdicts *v = &f->v;

    row("two owners at once", v->overlaps, "must be 0");
    row("updates lost", updates_lost_inside(f), "must be 0");
    row("fences that did not rise", v->fence_errors, "must be 0");
    row("more time reported than the lease", v->overlong, "must be 0");
    row("leases cut short", v->cut_short, "must be 0");
    row("renewed grants lost without a long stall", v->unrenewed, "must be 0");
    row("losses that the callback never reported", atomic_load(&r->shared->unreported), "must be 0");
    row("losses reported late", v->notified_late, "must be 0");
    row("calls that exceeded their time limit", v->slow, "must be 0");
    row("results that the header does not allow", unexpected(r), "must be 0");
    row("names that stayed taken, claims left, workers stuck", (uint64_t)f->stuck, "must be 0");
    row("leftover data in the store", (uint64_t)f->leftovers, "must be 0");
    row("workers that crashed", (uint64_t)f->crashed, "must be 0");
    row("inconsistent records", v->bad_records, "must be 0");
    row("store not recovered or not inspected in time", f->nemesis_failed, "must be 0");
    row("total violations inside the guarantee", report_violations(r, f), "must be 0");
    row("violations outside the guarantee: two owners at once", v->excused, r->must_break ? "must not be 0" : "");
    row("  fences that did not rise", v->fences_excused, "");
    if (v->excused > 0)
        row("  updates lost", (uint64_t)f->updates_lost, "");
    printf("  %-58s %10.3f   must be >= %g\n", "median of validity at grant / lease", v->median_validity,
           r->min_validity);
}

void report_print(const run *r, const findings *f)
{
    printf("torture on %s%s%s: %d processes x %d threads, %lld s, lease %lld ms, seed %llu%s\n", r->fixture->name,
           *r->config.variant ? " " : "", r->config.variant, r->processes, r->threads, (long long)r->seconds,
           (long long)r->lease_ms, (unsigned long long)r->seed, r->control ? ", CONTROL: no locking" : "");
    print_operations(r, &f->v);
    print_faults(f->processes, r->shared->injected_process);
    print_faults(f->servers, r->shared->injected);
    print_losses(&f->v);
}

void report_verdict(const run *r, const findings *f)
{
    print_verdicts(r, f);
    if (r->control)
        printf("control: %s\n", report_passed(r, f) ? "the checks fail without the lock, as they must" : "NOT CAUGHT");
    else if (r->must_break)
        printf("must break: %s\n", f->v.excused > 0 ? "it does" : "NOT SEEN");
    if (!r->control)
        printf("torture: %s\n", report_passed(r, f) ? "all checks pass" : "FAILED");
}

/* ------------------------------------------------------------------ JSON -------------------------------------- */

static void json_faults(const schedule *s, _Atomic(int64_t) *injected, const char **comma)
{
    for (int i = 0; i < s->kinds; i++) {
        printf("%s\"%s\":%lld", *comma, s->faults[i].name, (long long)atomic_load(&injected[i]));
        *comma = ",";
    }
}

static void json_number(const char *name, uint64_t value)
{
    printf(",\"%s\":%llu", name, (unsigned long long)value);
}

void report_json(const run *r, const findings *f)
{
    const verdicts *v = &f->v;
    const char     *comma = "";

    printf("{\"bed\":\"%s\",\"variant\":\"%s\"", r->fixture->name, r->config.variant);
    json_number("seed", r->seed);
    json_number("seconds", (uint64_t)r->seconds);
    json_number("processes", (uint64_t)r->processes);
    json_number("threads", (uint64_t)r->threads);
    json_number("lease_ms", (uint64_t)r->lease_ms);
    json_number("grants", v->grants);
    json_number("busy", v->busy);
    json_number("failed", v->failed);
    json_number("updates", v->updates);
    printf(",\"faults\":{");
    json_faults(f->processes, r->shared->injected_process, &comma);
    json_faults(f->servers, r->shared->injected, &comma);
    printf("}");
    json_number("lost", v->lost);
    json_number("told", v->notified);
    json_number("two_owners", v->overlaps);
    json_number("updates_lost", updates_lost_inside(f));
    json_number("fences", v->fence_errors);
    json_number("told_late", v->notified_late);
    json_number("never_told", atomic_load(&r->shared->unreported));
    json_number("cut_short", v->cut_short);
    json_number("unrenewed", v->unrenewed);
    json_number("overlong", v->overlong);
    json_number("unexpected", unexpected(r));
    json_number("slow", v->slow);
    json_number("stuck", (uint64_t)f->stuck);
    json_number("traces", (uint64_t)f->leftovers);
    json_number("inside", report_violations(r, f));
    json_number("outside", v->excused);
    printf(",\"median_validity\":%.3f,\"fine\":%s}\n", v->median_validity, report_passed(r, f) ? "true" : "false");
}
