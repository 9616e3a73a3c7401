/* SPDX-License-Identifier: MIT */
/* See supersede.h. */
#include "run/supersede.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/clock.h"
#include "common/companion.h"
#include "common/log.h"

#define KEEP_START_MS (7 * INT64_C(86400000))
#define KEEP_SEQUENCE_MS HF_LEASE_MAX_MS
#define LATE_MIN_MS 2000 /* every caller needs some time to reach the store */

struct order {
    int64_t started_ms;
    int64_t sequence;  /* -1: none */
    bool    inherited; /* the caller had no number, and keeps that of an earlier one in the record */
};

struct record {
    const struct run_options *reader;
    char                      name[HF_NAME_MAX + 1];
    bool                      is_mark;
    bool                      is_newer; /* than the reader */
    int64_t                   sequence; /* the highest so far, or -1 */
    int64_t                   tries;
};

static const char *format_order(struct order order, char note[SUPERSEDE_NOTE_SIZE])
{
    if (order.sequence < 0)
        snprintf(note, SUPERSEDE_NOTE_SIZE, "started %" PRId64, order.started_ms);
    else
        snprintf(note, SUPERSEDE_NOTE_SIZE, "started %" PRId64 " %s %" PRId64, order.started_ms,
                 order.inherited ? "after" : "sequence", order.sequence);
    return note;
}

/* Any other note, such as that of a waiter with --queue, is older than all. */
static struct order parse_order(const char *note)
{
    struct order order = {.sequence = -1};

    /* NOLINTNEXTLINE(cert-err34-c): 18 digits cannot overflow */
    sscanf(note, "started %18" SCNd64 " %*s %18" SCNd64, &order.started_ms, &order.sequence);
    order.inherited = strstr(note, " after ") != NULL;
    return order;
}

/* A start that lies in the future comes from a clock that is ahead, and proves nothing. */
static bool is_newer(struct order other, const struct run_options *own)
{
    if (own->sequence >= 0 && other.sequence > own->sequence)
        return true;
    if (other.sequence >= 0 && other.sequence < own->sequence && !other.inherited)
        return false;
    return other.started_ms > own->started_ms && other.started_ms <= clock_epoch_ms();
}

const char *supersede_note(const struct run_options *options, char note[SUPERSEDE_NOTE_SIZE])
{
    return format_order((struct order){options->started_ms, options->sequence, false}, note);
}

int supersede_give_way(const struct run *run, hf_error *err)
{
    snprintf(err->text, sizeof(err->text),
             "a newer caller has superseded this wait for %.200s, or an outage has ended it", run->escaped_name);
    return HF_CANCELLED;
}

static int give_way_to_record(const struct run *run, const struct record *record, hf_error *err)
{
    if (run->options.sequence < 0 || record->sequence <= run->options.sequence)
        return supersede_give_way(run, err);
    snprintf(err->text, sizeof(err->text),
             "sequence %" PRId64 " of %.100s is superseded by %" PRId64 "; to roll back, leave out --sequence; to "
             "restart the numbers, run \"holdfast break '%.120s'\"",
             run->options.sequence, run->escaped_name, record->sequence,
             companion_name(run->escaped_name, COMPANION_NEWEST, 0, (char[HF_NAME_MAX + 1]){0}));
    return HF_CANCELLED;
}

static bool read_mark(const hf_mark *mark, void *arg)
{
    struct record *record = arg;
    struct order   order = parse_order(mark->holder.note);

    record->is_newer = is_newer(order, record->reader);
    record->sequence = order.sequence;
    record->tries = mark->tries;
    return false;
}

static bool read_claim(const hf_entry *entry, void *arg)
{
    struct record *record = arg;

    record->is_newer = is_newer(parse_order(entry->holder.note), record->reader);
    return !record->is_newer;
}

static bool has_marks(const struct run *run, hf_error *err)
{
    hf_lock *lock = NULL;
    int      status = hf_once(&lock, run->client, run->options.name, NULL, NULL, err);

    hf_free(lock);
    return status != HF_EUNSUPPORTED;
}

static int read_record(const struct run *run, struct record *record, hf_error *err)
{
    hf_error lack;

    *record = (struct record){.reader = &run->options, .is_mark = has_marks(run, &lack), .sequence = -1};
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

static bool copy_holder(const hf_entry *entry, void *copy)
{
    *(hf_entry *)copy = *entry;
    return !entry->held;
}

int supersede_remove_older(const struct run *run, hf_error *err)
{
    char     name[HF_NAME_MAX + 1];
    hf_entry entry = {.held = false};
    int64_t  removed = 0;

    /* An outdated number must not remove a waiter that has none. */
    int status = run->options.sequence >= 0 ? read_record(run, &(struct record){0}, err) : HF_OK;
    companion_name(run->options.name, COMPANION_QUEUE, 0, name);
    if (status == HF_OK)
        status = hf_list(run->client, name, copy_holder, &entry, err);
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
    struct order order = {run->options.started_ms, MAX(run->options.sequence, seen.sequence),
                          run->options.sequence < 0};
    int64_t      kept_ms = keep_ms(run, &seen, order);
    supersede_warn_if_late(run, kept_ms);
    format_order(order, note);
    if (!seen.is_mark)
        return hf_reader(record, run->client, seen.name, HF_OPTIONS(.note = note, .min_hold_ms = kept_ms), err);
    return hf_once(record, run->client, seen.name, HF_ONCE_OPTIONS(.keep_ms = kept_ms, .tries = seen.tries + 1),
                   HF_OPTIONS(.note = note), err);
}
