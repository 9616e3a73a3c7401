/* SPDX-License-Identifier: MIT */
/* See supersede.h. */
#include "run/waiting/supersede.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/clock.h"
#include "common/companion.h"
#include "common/log.h"

#define KEEP_START_MS (7 * INT64_C(86400000))
#define KEEP_SEQUENCE_MS HF_LEASE_MAX_MS
#define LATE_MIN_MS 2000 /* every caller needs some time to reach the store */

/* Of one caller, or of all so far. Numbers and starts may disagree, so the newest caller alone would not do. */
struct order {
    int64_t started_ms;    /* the latest start */
    int64_t sequence;      /* the highest number, or -1 */
    int64_t numbered_ms;   /* the latest start with that number */
    int64_t unnumbered_ms; /* the latest start without a number */
};

struct record {
    const struct run_options *reader;
    char                      name[HF_NAME_MAX + 1];
    bool                      is_mark;
    bool                      is_newer; /* than the reader */
    struct order              order;
    int64_t                   tries;
};

static const struct order no_caller = {.sequence = -1};

static const char *format_order(struct order order, char note[SUPERSEDE_NOTE_SIZE])
{
    if (order.sequence < 0)
        snprintf(note, SUPERSEDE_NOTE_SIZE, "started %" PRId64, order.started_ms);
    else
        snprintf(note, SUPERSEDE_NOTE_SIZE, "started %" PRId64 " sequence %" PRId64 " at %" PRId64 " none at %" PRId64,
                 order.started_ms, order.sequence, order.numbered_ms, order.unnumbered_ms);
    return note;
}

/* A start that lies in the future comes from a clock that is ahead, and proves nothing. */
static int64_t unless_future(int64_t started_ms)
{
    return started_ms <= clock_epoch_ms() ? started_ms : 0;
}

/* Any other note, such as that of a waiter with --queue, is older than all. */
static struct order parse_order(const char *note)
{
    struct order read = no_caller;

    /* NOLINTNEXTLINE(cert-err34-c): 18 digits cannot overflow */
    sscanf(note, "started %18" SCNd64 " %*s %18" SCNd64 " at %18" SCNd64 " none at %18" SCNd64, &read.started_ms,
           &read.sequence, &read.numbered_ms, &read.unnumbered_ms);
    read.unnumbered_ms = unless_future(read.sequence < 0 ? read.started_ms : read.unnumbered_ms);
    read.numbered_ms = unless_future(read.numbered_ms);
    read.started_ms = MAX(unless_future(read.started_ms), MAX(read.numbered_ms, read.unnumbered_ms));
    return read;
}

static bool is_newer(struct order other, const struct run_options *own)
{
    if (own->sequence < 0)
        return other.started_ms > own->started_ms;
    return other.sequence > own->sequence || other.unnumbered_ms > own->started_ms ||
           (other.sequence == own->sequence && other.numbered_ms > own->started_ms);
}

/* The caller must be the newest. */
static struct order add_caller(struct order order, const struct run_options *own)
{
    order.started_ms = MAX(order.started_ms, own->started_ms);
    order.sequence = MAX(order.sequence, own->sequence);
    *(own->sequence < 0 ? &order.unnumbered_ms : &order.numbered_ms) = own->started_ms;
    return order;
}

const char *supersede_note(const struct run_options *options, char note[SUPERSEDE_NOTE_SIZE])
{
    return format_order(add_caller(no_caller, options), note);
}

int supersede_give_way(const struct run *run, hf_error *err)
{
    snprintf(err->text, sizeof(err->text),
             "a newer caller has superseded this wait for %.200s, or an outage has ended it", run->escaped_name);
    return HF_CANCELLED;
}

static int give_way_to_record(const struct run *run, const struct record *record, hf_error *err)
{
    if (run->options.sequence < 0 || record->order.sequence <= run->options.sequence)
        return supersede_give_way(run, err);
    snprintf(err->text, sizeof(err->text),
             "sequence %" PRId64 " of %.100s is superseded by %" PRId64 "; to roll back, leave out --sequence; to "
             "restart the numbers, run \"holdfast forget '%.120s'\"",
             run->options.sequence, run->escaped_name, record->order.sequence,
             companion_name(run->escaped_name, COMPANION_NEWEST, 0, (char[HF_NAME_MAX + 1]){0}));
    return HF_CANCELLED;
}

static bool read_mark(const hf_mark *mark, void *arg)
{
    struct record *record = arg;

    record->order = parse_order(mark->holder.note);
    record->is_newer = is_newer(record->order, record->reader);
    record->tries = mark->tries;
    return false;
}

static bool read_claim(const hf_entry *entry, void *arg)
{
    struct record *record = arg;

    record->is_newer = is_newer(parse_order(entry->holder.note), record->reader);
    return !record->is_newer;
}

/* Returns HF_EUNSUPPORTED if the store has no marks. It sends no request. */
static int try_once_handle(const struct run *run, hf_error *err)
{
    hf_lock *lock = NULL;
    int status = hf_once(&lock, run->client, run->options.name, HF_ONCE_OPTIONS(.keep_ms = KEEP_START_MS), NULL, err);

    hf_free(lock);
    return status;
}

static int read_record(const struct run *run, struct record *record, hf_error *err)
{
    hf_error lack;
    bool     has_marks = try_once_handle(run, &lack) != HF_EUNSUPPORTED;

    *record = (struct record){.reader = &run->options, .is_mark = has_marks, .order = no_caller};
    if (!record->is_mark && run->options.sequence >= 0) {
        *err = lack;
        snprintf(err->text, sizeof(err->text), "--sequence needs a store that has 'once': %.340s", lack.text);
        return HF_EUNSUPPORTED;
    }
    companion_name(run->options.name, COMPANION_NEWEST, 0, record->name);
    int status = record->is_mark ? hf_list_marks(run->client, record->name, read_mark, record, err)
                                 : hf_list(run->client, record->name, read_claim, record, err);
    return status == HF_OK && record->is_newer ? give_way_to_record(run, record, err) : status;
}

int supersede_remove_older(const struct run *run, hf_error *err)
{
    char     name[HF_NAME_MAX + 1];
    hf_entry entry = {.held = false};
    int64_t  removed = 0;

    /* The waiter's own note may look older than this caller, although the record says that this caller is outdated. */
    int status = read_record(run, &(struct record){0}, err);
    if (run->options.sequence < 0 && (status == HF_EREFUSED || status == HF_EUNSUPPORTED))
        status = HF_OK; /* the account may use locks, but no marks */
    companion_name(run->options.name, COMPANION_QUEUE, 0, name);
    if (status == HF_OK)
        status = hf_list(run->client, name, companion_copy_grant, &entry, err);
    if (status == HF_OK && entry.held && is_newer(parse_order(entry.holder.note), &run->options))
        return supersede_give_way(run, err);
    if (status == HF_OK && entry.held)
        status = hf_break(run->client, name, entry.claim, &removed, err);
    return status == HF_OK && removed == 0 ? HF_BUSY : status;
}

void supersede_warn_if_late(const struct run *run, int64_t remembered_ms)
{
    static bool has_warned;
    int64_t     late_ms = (clock_now_us() - run->began_us) / 1000;

    if (has_warned || late_ms <= MAX(remembered_ms, LATE_MIN_MS))
        return;
    has_warned = true;
    log_message("warning: this call took %" PRId64 " s to reach the store, which cannot tell whether a newer "
                "caller of %s has run meanwhile; see --supersede in holdfast(1)",
                late_ms / 1000, run->escaped_name);
}

/* Without marks, only the lease of the place is known to be within the store's limit. */
static int64_t keep_ms(const struct run *run, const struct record *record, struct order order)
{
    if (!record->is_mark)
        return options_renewed_lease_ms(&run->options);
    return order.sequence >= 0 ? KEEP_SEQUENCE_MS : KEEP_START_MS;
}

int supersede_open_record(const struct run *run, hf_lock **record, hf_error *err)
{
    struct record seen;
    char          note[SUPERSEDE_NOTE_SIZE];
    int           status = read_record(run, &seen, err);

    if (status != HF_OK)
        return status;
    struct order order = add_caller(seen.order, &run->options);
    int64_t      kept_ms = keep_ms(run, &seen, order);
    supersede_warn_if_late(run, kept_ms);
    format_order(order, note);
    if (!seen.is_mark)
        return hf_reader(record, run->client, seen.name, HF_OPTIONS(.note = note, .min_hold_ms = kept_ms, .derived = 1),
                         err);
    return hf_once(record, run->client, seen.name, HF_ONCE_OPTIONS(.keep_ms = kept_ms, .tries = seen.tries + 1),
                   HF_OPTIONS(.note = note, .derived = 1), err);
}
