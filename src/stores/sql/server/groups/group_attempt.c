/* SPDX-License-Identifier: MIT */
/*
 * In one transaction, new claims join their queues, and queued claims renew their places and enter if they fit. The
 * same round trip then reads each member's queue and mark. attempt.c decides from them, as it does for a request that
 * runs alone. A woken waiter probably enters (see hf__db_was_woken), so its queue is not read. If it does not enter, a
 * later group reads it. The same holds for a waiter that probably stays (locks/stay.h).
 *
 * The transaction can wait only where it inserts the rows of new names, and where it writes marks. It inserts first,
 * in the order of the names, so two groups cannot deadlock.
 *
 * Claims that a mark refuses leave their queues together, in a second round trip. That is the common end of a duplicate
 * that has waited. Alone, each would need two more turns on a connection.
 */
#include "stores/sql/server/groups/group_attempt.h"

#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "stores/shared/note.h"
#include "stores/shared/queue_rule.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/opening.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/groups/group_release.h"
#include "stores/sql/server/locks/attempt.h"
#include "stores/sql/server/locks/notify.h"
#include "stores/sql/server/locks/refusal.h"

typedef struct group_reply {
    size_t          count;
    int64_t         started_us; /* the server's clock before the transaction */
    hf__members     woken;      /* they only try to enter */
    hf__members     staying;    /* they only renew their places */
    hf__members     entered;
    hf__members     namesakes[HF__GROUP_MAX]; /* of each member: the later ones with its name */
    hf__members     marked;                   /* a mark refuses them, and their claims are still queued */
    hf__db_sighting seen[];
} group_reply;

bool hf__group_takes_attempt(const hf_request *request)
{
    return hf__claim_check_weight(request->claim, NULL) == HF_OK;
}

/* ---- The statements ---------------------------------------------------------------------------------------------- */

static bool has_once(const hf__db_group *group)
{
    return group->requests[0]->claim->once != NULL;
}

static void claim_row(const hf__db_group *group, size_t index, hf__batch *rows)
{
    const hf_request *request = group->requests[index];
    const hf_claim   *claim = request->claim;
    char              named_lock[HF__NAMED_LOCK_SIZE] = "";

    if (hf__db_takes_named_locks(group->db, group->conn))
        hf__db_named_lock(&claim->id, named_lock);
    hf__sql_value row[] = {
        HF__NUMBER((int64_t)index),
        HF__BYTES(claim->name, claim->name_len),
        HF__BYTES(claim->id.bytes, sizeof claim->id.bytes),
        HF__NUMBER(claim->kind),
        HF__NUMBER(claim->mode),
        HF__NUMBER(hf__claim_demand(claim).capacity),
        HF__NUMBER(hf__claim_demand(claim).weight),
        HF__NUMBER(hf__after_ms(0, claim->lease_ms)),
        HF__TEXT(hf__claim_note(claim, group->db->base.env)),
        HF__NUMBER(request->not_after_us > 0 ? request->not_after_us : INT64_MAX),
        HF__NUMBER(request->attempt.queue),
        HF__TEXT(named_lock),
    };
    hf__batch_add_row(rows, row, sizeof row / sizeof row[0]);
}

static hf__members new_claims(const hf__db_group *group)
{
    hf__members members = 0;

    for (size_t i = 0; i < group->count; i++)
        members |= group->requests[i]->claim->cookie == 0 ? hf__member(i) : 0;
    return members;
}

/* Far from the server, a second round trip would cost more than all the reads that this saves. */
static hf__members woken_waiters(const hf__db_group *group)
{
    hf__members members = 0;

    if (hf__db_is_far(group->db))
        return 0;
    for (size_t i = 0; i < group->count; i++)
        members |= hf__db_was_woken(group->db, group->requests[i]->claim) ? hf__member(i) : 0;
    return members;
}

static hf__members staying_waiters(const hf__db_group *group, group_reply *read)
{
    hf__members members = 0;

    for (size_t i = 0; i < group->count; i++)
        members |= hf__db_stay_begin(group->db, group->requests[i], &read->seen[i].stay) ? hf__member(i) : 0;
    return members;
}

static hf__members counted_claims(const hf__db_group *group)
{
    hf__members members = 0;

    for (size_t i = 0; i < group->count && has_once(group); i++)
        members |= group->requests[i]->claim->once->counted ? hf__member(i) : 0;
    return members;
}

/* Those that have used a twelfth of their lease. attempt.c would renew them alone after a sixth. */
static hf__members stale_places(const hf__db_group *group)
{
    hf__members members = 0;

    for (size_t i = 0; i < group->count; i++) {
        const hf_request *request = group->requests[i];
        int64_t           lease_ms = request->claim->lease_ms;
        members |=
            hf__ms_until(request->attempt.place_until_us, hf__now_us()) < lease_ms - lease_ms / 12 ? hf__member(i) : 0;
    }
    return members;
}

static hf__members claims_for_permits(const hf__db_group *group)
{
    hf__members members = 0;

    for (size_t i = 0; i < group->count; i++)
        members |= group->requests[i]->claim->kind == HF_KIND_SEMAPHORE ? hf__member(i) : 0;
    return members;
}

static bool same_name(const hf_claim *a, const hf_claim *b)
{
    return a->name_len == b->name_len && memcmp(a->name, b->name, a->name_len) == 0;
}

static hf__members later_namesakes(const hf__db_group *group, size_t index)
{
    hf__members members = 0;

    for (size_t later = index + 1; later < group->count; later++)
        members |= same_name(group->requests[index]->claim, group->requests[later]->claim) ? hf__member(later) : 0;
    return members;
}

static hf__members first_of_each_name(const group_reply *read, hf__members members)
{
    for (size_t i = 0; i < read->count; i++)
        if (members & hf__member(i))
            members &= ~read->namesakes[i];
    return members;
}

/* A statement draws one ticket for each name, so further claims of a name join in further statements. */
static void add_joins(hf__db_group *group, const group_reply *read, hf__members members)
{
    bool              once = has_once(group);
    hf__group_row_fn *row = once ? hf__group_outcome_row : hf__group_key_row;

    hf__group_add(group, once ? HF__DB_SET_CREATE_ROWS_ONCE : HF__DB_SET_CREATE_ROWS, members, row);
    while (members != 0) {
        hf__members next = first_of_each_name(read, members);
        hf__group_add(group, once ? HF__DB_SET_TICKETS_ONCE : HF__DB_SET_TICKETS, next, row);
        hf__group_add(group, HF__DB_SET_JOIN, next, claim_row);
        hf__group_add(group, HF__DB_SET_COUNT_TRIES, next & counted_claims(group), hf__group_outcome_row);
        members &= ~next;
    }
}

/* Each span has a statement of its own, because MySQL would read the whole queue for a range in a join. */
static void add_spans(hf__db_group *group, const group_reply *read)
{
    for (size_t i = 0; i < group->count; i++)
        if (read->staying & hf__member(i))
            hf__db_stay_add(&group->batch, &read->seen[i].stay, group->requests[i]->claim, (int64_t)i);
}

static void add_statements(hf__db_group *group, const group_reply *read)
{
    hf__members all = hf__group_all(group), joining = new_claims(group), queued = all & ~joining;
    hf__members may_be_awaited = group->db->has_notify ? 0 : joining & claims_for_permits(group);
    hf__members entering = queued & ~read->staying, reading = all & ~read->woken & ~read->staying;

    hf__batch_add(&group->batch, HF__DB_BEGIN_GROUP, NULL, 0);
    add_joins(group, read, joining);
    hf__group_add(group, HF__DB_SET_RENEW, queued & ~read->woken & stale_places(group), hf__group_key_row);
    hf__group_add(group, HF__DB_SET_ENTER, entering, hf__group_key_row);
    hf__group_add(group, HF__DB_SET_COUNT_TRIES, entering & counted_claims(group), hf__group_outcome_row);
    if (has_once(group))
        hf__batch_add(&group->batch, HF__DB_PROVE_RIGHTS, NULL, 0);
    add_spans(group, read);
    hf__batch_add(&group->batch, HF__DB_COMMIT, NULL, 0);
    hf__group_add(group, HF__DB_SET_ENTERED, may_be_awaited, hf__group_key_row);
    hf__group_add(group, HF__DB_SET_QUEUES, first_of_each_name(read, reading), hf__group_key_row);
    hf__group_add(group, HF__DB_SET_MARKS, has_once(group) ? all : 0, hf__group_key_row);
}

/* ---- The reply --------------------------------------------------------------------------------------------------- */

/* The server sends the queue of a name once, for its first member. */
static void on_queue_row(group_reply *read, size_t first, const hf__sql_value *columns, int count)
{
    hf__db_queue_row(&read->seen[first].q, columns, count);
    for (size_t i = first + 1; i < read->count && read->namesakes[first] >= hf__member(i); i++)
        if (read->namesakes[first] & hf__member(i))
            hf__db_queue_row(&read->seen[i].q, columns, count);
}

static bool on_row(void *arg, const hf__sql_value *columns, int count)
{
    group_reply *read = arg;
    uint64_t     first = (uint64_t)columns[0].number;

    if (count == 1) {
        read->entered |= first;
    } else if (count == HF__DB_BEGIN_GROUP_COLUMNS) {
        read->started_us = hf__sql_time_read(&columns[0]);
    } else if (first < read->count) {
        hf__db_stay_row(&read->seen[first].stay, columns, count);
        on_queue_row(read, first, columns + 1, count - 1);
        hf__sql_mark_row(&read->seen[first].mark, columns + 1, count - 1);
    }
    return true;
}

static void discard_rows(void *arg)
{
    group_reply *read = arg;

    read->entered = 0;
    for (size_t i = 0; i < read->count; i++) {
        hf__db_queue_restart(&read->seen[i].q);
        hf__sql_mark_clear(&read->seen[i].mark);
    }
}

/* The successor of a waiter for permits waits for it to enter, not to leave. */
static void pass_on_first_place(hf__db_group *group, size_t index)
{
    const hf_claim *claim = group->requests[index]->claim;

    if (claim->kind != HF_KIND_SEMAPHORE || claim->cookie == 0)
        return;
    hf__group_unlock_later(group, index, hf__db_conn_of(group->db, claim));
    hf__db_waiters_wake(&group->db->waiters, group->db->base.env, claim->name, claim->name_len,
                        hf__cookie_ticket(claim->cookie));
}

static void settle_member(hf__db_group *group, size_t index, group_reply *read)
{
    hf__db_progress progress = hf__db_attempt_settle(group->db, group->requests[index], &read->seen[index]);

    if (progress == HF__DB_ATTEMPT_SETTLED)
        hf__group_settle(group, index, group->requests[index]->status);
    else if (progress == HF__DB_ATTEMPT_MARKED)
        read->marked |= hf__member(index);
    else if (progress == HF__DB_ATTEMPT_SKIPPED)
        group->skipped |= hf__member(index);
}

/* ---- Claims that a mark refuses ---------------------------------------------------------------------------------- */

/* Contract 15. A member whose claim may still exist continues alone. If the claim is gone by then, the lone attempt
 * releases nothing. So the named lock is given up here in either case. */
static void answer_marked(hf__db_group *group, size_t index, const hf__db_sighting *seen, bool removed)
{
    hf_request *request = group->requests[index];
    int         number = hf__db_conn_of(group->db, request->claim);

    if (!removed || number != group->conn->number)
        hf__group_unlock_later(group, index, number);
    if (!removed)
        return;
    hf__db_waiters_remove(&group->db->waiters, group->db->base.env, &request->claim->id);
    request->claim->cookie = 0;
    hf__answer_marked(request, seen->mark.found);
    hf__group_settle(group, index, HF_OK);
}

static void remove_marked(hf__db_group *group, const group_reply *read)
{
    hf__db_group leaving = {.db = group->db, .conn = group->conn, .deadline_us = group->deadline_us};
    hf_request  *releases = calloc(read->count, sizeof *releases); /* by the index in `group` */

    if (releases == NULL)
        return;
    for (size_t i = 0; i < group->count; i++) {
        releases[i].verb = HF_VERB_RELEASE;
        releases[i].claim = group->requests[i]->claim;
        if ((read->marked & hf__member(i)) && hf__group_takes_release(&releases[i]))
            leaving.requests[leaving.count++] = &releases[i];
    }
    hf__batch_init(&leaving.batch, group->batch.dialect, group->batch.ascii);
    if (leaving.count > 0)
        hf__group_release(&leaving);
    for (size_t k = 0; k < leaving.count; k++) {
        size_t index = (size_t)(leaving.requests[k] - releases);
        bool   removed = (leaving.settled & hf__member(k)) && releases[index].status == HF_OK;
        answer_marked(group, index, &read->seen[index], removed);
    }
    hf__batch_free(&leaving.batch);
    free(releases);
}

/* ---- The group --------------------------------------------------------------------------------------------------- */

static void free_reply(group_reply *read)
{
    for (size_t i = 0; i < read->count; i++) {
        hf__sql_mark_clear(&read->seen[i].mark);
        hf__queue_free(&read->seen[i].q.queue);
    }
    free(read);
}

static enum hf__db_sight sight_of(const group_reply *read, size_t i)
{
    if (read->seen[i].q.failed || read->seen[i].mark.failed)
        return HF__DB_SAW_NOTHING;
    if (read->staying & hf__member(i))
        return HF__DB_SAW_SPAN;
    return read->woken & hf__member(i) ? HF__DB_SAW_ENTRY : HF__DB_SAW_QUEUE;
}

void hf__group_attempt(hf__db_group *group)
{
    group_reply *read = calloc(1, sizeof *read + group->count * sizeof read->seen[0]);
    hf__reply    reply = {.row = on_row, .arg = read, .restart = discard_rows};
    uint64_t     wake_count = hf__db_waiters_wake_count(&group->db->waiters);
    bool         complete;

    if (read == NULL)
        return;
    read->count = group->count;
    read->staying = staying_waiters(group, read);
    read->woken = woken_waiters(group) & ~read->staying;
    for (size_t i = 0; i < group->count; i++) {
        read->seen[i].q.id = &group->requests[i]->claim->id;
        read->namesakes[i] = later_namesakes(group, i);
    }
    add_statements(group, read);
    complete = hf__group_round_trip(group, &reply);
    if (complete && read->seen[0].q.now_us != 0)
        hf__db_record_clock(group->db, read->seen[0].q.now_us);
    for (size_t i = 0; i < group->count; i++) {
        hf__db_sighting *seen = &read->seen[i];
        seen->sight = complete ? sight_of(read, i) : HF__DB_SAW_NOTHING;
        seen->entered = (read->entered & hf__member(i)) != 0;
        seen->in_doubt = reply.in_doubt;
        seen->started_us = read->started_us;
        seen->wake_count = wake_count;
        seen->conn = group->conn->number;
        if (!complete && group->requests[i]->claim->cookie == 0)
            hf__group_unlock_later(group, i, group->conn->number);
        if (complete && seen->entered)
            pass_on_first_place(group, i);
        if (!(group->settled & hf__member(i)))
            settle_member(group, i, read);
    }
    if (read->marked != 0)
        remove_marked(group, read);
    free_reply(read);
}
