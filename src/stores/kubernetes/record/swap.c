/* SPDX-License-Identifier: MIT */
/*
 * See swap.h. An answer rests either on a write that the server has accepted, or on a read that began after the
 * request did. So the first round may guess that the remembered version is still the newest.
 */
#include "stores/kubernetes/record/swap.h"

#include <poll.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/id.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "stores/kubernetes/record/names.h"
#include "stores/kubernetes/record/rules.h"

#define AGAIN HF__RECORD_CHANGED
#define GUESS_MAX_AGE_MS 60000 /* of the server's time in a remembered version */
#define TURN_WAIT_MS 250       /* then a holder races the request ahead of it, which may hang on a dead connection */
#define WAITER_PAUSE_MAX_MS 256
#define HOLDER_PAUSE_MAX_MS 8
#define CROWD_PAUSE_MAX_MS 5000
#define CROWD_CLAIMS 8     /* from so many claims in a record on, a slow write is taken as a sign of overload */
#define FAR_ROUND_TRIPS 10 /* a server is far if fewer fit into a server timeout */
#define BREAK_RACES_MAX 16 /* then replies no longer move the deadline of a break */

typedef struct swap {
    hf__record_store   *store;
    hf__known_name     *name;
    hf_request         *request;
    hf__record_deadline deadline;
    hf__change          change;
    hf__record          next; /* a version that this request has got from the server, for the next round; or empty */
    bool                has_gate, has_turn;
} swap;

static int64_t deadline_of(const swap *s)
{
    return s->deadline.until_us != NULL ? atomic_load(s->deadline.until_us) : s->deadline.at_us;
}

static int time_out(swap *s, const char *reason)
{
    char name[128];

    return hf__fail(&s->request->err, HF_EUNREACHABLE,
                    "a request for '%s' timed out %s; use fewer waiters or a longer server timeout",
                    hf__name_show(s->name->text, strlen(s->name->text), name, sizeof name), reason);
}

static void take_turn(swap *s)
{
    int64_t until_us = deadline_of(s), now_us = hf__now_us();

    if (s->request->verb != HF_VERB_ATTEMPT) {
        until_us = MIN(now_us + (until_us - now_us) / 4, hf__after_ms(now_us, TURN_WAIT_MS));
        s->has_gate = s->has_gate || hf__fair_mutex_lock(&s->name->gate, until_us);
    } else if (hf__fair_mutex_lock(&s->name->gate, until_us)) {
        hf__fair_mutex_unlock(&s->name->gate);
    }
    s->has_turn = hf__fair_mutex_lock(&s->name->turn, until_us);
}

static void end_turn(swap *s)
{
    if (s->has_turn)
        hf__fair_mutex_unlock(&s->name->turn);
    s->has_turn = false;
}

/* A crowd that races slows the server down, and so loses even more races. Its pauses therefore grow with the time that
 * the lost write took. Newcomers wait longer than those who have a place to lose. */
static int64_t crowd_pause_ms(const swap *s)
{
    int64_t now_us = hf__now_us(), write_ms = hf__ms_until(now_us, s->change.at.now_us);
    bool    has_place = s->request->verb == HF_VERB_ATTEMPT && s->request->attempt.place_until_us > now_us;

    if (s->change.record.count < CROWD_CLAIMS)
        return 0;
    return MIN(write_ms << MIN(s->change.races, has_place ? 2U : 6U), CROWD_PAUSE_MAX_MS);
}

/* Waiters stand back much longer than holders. The first lost race is mostly a wrong guess. */
static void stand_back(swap *s)
{
    bool    waits = s->request->verb == HF_VERB_ATTEMPT && s->request->verdict.answer != HF_GRANTED;
    int64_t most_ms = MIN(INT64_C(4) << MIN(s->change.races, 8), waits ? WAITER_PAUSE_MAX_MS : HOLDER_PAUSE_MAX_MS);
    int64_t left_ms = hf__ms_until(deadline_of(s), hf__now_us());

    if (s->change.races++ == 0)
        return;
    if (waits)
        most_ms = MAX(most_ms, crowd_pause_ms(s));
    end_turn(s);
    poll(NULL, 0, (int)hf__random_below(MIN(most_ms, left_ms / 2) + 1));
    take_turn(s);
}

static bool has_write(const hf__record *record, int64_t id)
{
    for (size_t i = 0; i < HF__RECORD_WRITES; i++)
        if (record->writes[i] == id)
            return true;
    return false;
}

/* Whether so many writes have followed that `newest` no longer shows whether `written` was among them. */
static bool is_out_of_sight(const hf__record *newest, const hf__record *written)
{
    return newest->writes[HF__RECORD_WRITES - 1] != 0 && !has_write(newest, written->writes[0]) &&
           !has_write(newest, written->writes[1]);
}

/* A lease that was counted from too early a time would end too early. That takes a clock that has jumped, or stood
 * still while the machine did. */
static bool lease_is_short(const swap *s)
{
    hf__moment now = hf__moment_now(&s->change.record.time, 0);

    return s->request->verb != HF_VERB_RELEASE && s->request->verb != HF_VERB_BREAK &&
           s->next.time.date_us > now.latest_us;
}

/* Contract 25. */
static void note_reply(swap *s)
{
    if (s->request->verb == HF_VERB_BREAK && s->change.races < BREAK_RACES_MAX)
        s->deadline.at_us = MAX(s->deadline.at_us, hf__after_ms(hf__now_us(), s->store->base.env->server_timeout_ms));
}

static int get(swap *s)
{
    int status = hf__known_name_read(s->store, s->name, &s->next, s->deadline, &s->request->err);

    note_reply(s);
    return status;
}

/* After a lost race this reads the newest version, and returns the status of the write. */
static int put(swap *s, const hf__record *record)
{
    int status, read;

    if (hf__now_us() >= deadline_of(s))
        return time_out(s, s->change.races > 0 ? "because other clients kept changing its record" : "before its write");
    status = s->store->backend->put(&s->store->base, record, &s->change.at, &s->next, s->deadline, &s->request->err);
    if (status == HF_OK)
        hf__known_name_remember(s->store, s->name, &s->next);
    if (status != HF__RECORD_CHANGED && status != HF__RECORD_REPEATED)
        return status;
    note_reply(s);
    stand_back(s);
    read = get(s);
    return read == HF_OK ? status : read;
}

/* A record is born empty. Nothing can stop a creation that arrives late, but this one grants nothing. */
static int create(swap *s)
{
    hf__record empty = {.count = 0};
    int        status;

    strcpy(empty.name, s->name->text);
    status = put(s, &empty);
    return status == HF_OK || status == HF__RECORD_REPEATED ? AGAIN : status;
}

static int store_change(swap *s)
{
    hf__record *record = &s->change.record;
    int         status;

    if (record->envelope == NULL)
        return create(s);
    memmove(record->writes + 1, record->writes, sizeof record->writes - sizeof record->writes[0]);
    if (!hf__random_fill(&record->writes[0], sizeof record->writes[0]))
        return hf__fail(&s->request->err, HF_EEXHAUSTED, "the system has no random bytes");
    record->writes[0] = (record->writes[0] & INT64_MAX) | 1;
    status = put(s, record);
    if (status == HF_OK && !has_write(&s->next, record->writes[0]))
        return hf__fail(&s->request->err, HF_EREFUSED,
                        "the server has accepted a lock's record, but not stored it; exempt locks from policies that "
                        "change objects");
    if (status == HF__RECORD_REPEATED && (s->request->verdict.found || s->request->verb == HF_VERB_BREAK))
        s->change.may_be_done = s->change.may_be_done || is_out_of_sight(&s->next, record);
    if (status == HF__RECORD_CHANGED || status == HF__RECORD_REPEATED)
        status = has_write(&s->next, record->writes[0]) ? HF_OK : AGAIN; /* it may have lost against its own copy */
    return status == HF_OK && lease_is_short(s) ? AGAIN : status;
}

/* Removes what has expired, and puts back what was erased. */
static int bring_up_to_date(swap *s)
{
    hf__change *change = &s->change;
    int         restored = 0;

    change->at = hf__moment_now(&change->record.time, s->store->skew_ms);
    change->write = hf__record_expire(&change->record, &change->at);
    if (s->request->verb == HF_VERB_ATTEMPT)
        restored = hf__known_name_restore(s->store, s->name, &s->request->claim->id, &change->record, &change->at);
    change->write = change->write || restored > 0;
    return restored >= 0 ? HF_OK : hf__fail(&s->request->err, HF_EEXHAUSTED, "out of memory for a lock's record");
}

/* The name of a `once` is mostly new. Far from the server, the read that would show this is worth saving. */
static int guess_new_name(swap *s)
{
    const hf__server_time *opened = &s->store->opened;
    int64_t                round_trip_ms = hf__ms_until(opened->received_us, opened->sent_us);
    int                    status;

    if (s->request->verb != HF_VERB_ATTEMPT || s->request->claim->once == NULL ||
        round_trip_ms * FAR_ROUND_TRIPS < s->store->base.env->server_timeout_ms)
        return AGAIN;
    s->change.at = hf__moment_now(opened, s->store->skew_ms);
    status = create(s);
    return status == HF_EREFUSED ? AGAIN : status; /* a mark can be read without the right to write */
}

/* Nothing expires on a guess, because the server's clock may have been set back since this client has read it. Nor is a
 * record's first ticket drawn, because the remembered time may be from before the tickets of a deleted record. */
static int guess(swap *s)
{
    hf__change *change = &s->change;

    if (!hf__known_name_recall(s->store, s->name, &change->record))
        return guess_new_name(s);
    if (change->record.ticket == 0 || hf__after_ms(change->record.time.sent_us, GUESS_MAX_AGE_MS) < hf__now_us())
        return AGAIN;
    if (bring_up_to_date(s) != HF_OK || change->write || hf__change_apply(change) != HF_OK || !change->write)
        return AGAIN;
    return store_change(s);
}

static int play_round(swap *s)
{
    int status = s->next.time.date_us != 0 ? HF_OK : get(s);

    if (status != HF_OK)
        return status;
    hf__record_finish(&s->change.record);
    s->change.record = s->next;
    s->next = (hf__record){.count = 0};
    status = bring_up_to_date(s);
    if (status == HF_OK)
        status = hf__change_apply(&s->change);
    return status == HF_OK && s->change.write ? store_change(s) : status;
}

static int run(swap *s)
{
    hf__record *record = &s->change.record;
    int         status;

    take_turn(s);
    status = s->change.since_ms == 0 ? guess(s) : AGAIN; /* a waiter that polls has missed versions */
    while (status == AGAIN)
        status = play_round(s);
    end_turn(s);
    if (s->has_gate)
        hf__fair_mutex_unlock(&s->name->gate);
    if (status == HF_OK && s->request->verdict.answer == HF_MARKED) {
        record->mark.info.holder.left_ms = hf__term_left_ms(&record->mark_term, &s->change.at);
        hf__answer_marked(s->request, &record->mark);
    }
    hf__record_finish(record);
    hf__record_finish(&s->next);
    return status;
}

/* The claim's cookie is described in waiters.h. */
static int run_attempt(swap *s)
{
    hf_claim         *claim = s->request->claim;
    const hf_verdict *verdict = &s->request->verdict;
    int               status;

    s->change.since_ms = claim->cookie < 0 ? -claim->cookie : 0;
    if (!hf__fair_mutex_lock(&s->name->attempts, s->request->deadline_us))
        return time_out(s, "in this client's own queue");
    status = run(s);
    hf__fair_mutex_unlock(&s->name->attempts);
    s->request->attempt.clock_ms = s->change.at.likely_us / HF_US_PER_MS;
    if (status == HF_OK && verdict->answer == HF_REFUSED)
        claim->cookie = s->change.polls ? -s->change.since_ms : hf__after_ms(s->change.at.now_us, verdict->again_ms);
    else if (status == HF_OK && claim->cookie < 0)
        claim->cookie = 0;
    return status;
}

static int run_on(swap *s, const char *name, size_t len)
{
    int status;

    s->change.env = s->store->base.env;
    s->change.request = s->request;
    s->name = hf__known_name_enter(s->store, name, len);
    if (s->name == NULL)
        return hf__fail(&s->request->err, HF_EEXHAUSTED, "out of memory for a name");
    status = s->request->verb == HF_VERB_ATTEMPT ? run_attempt(s) : run(s);
    hf__known_name_leave(s->store, s->name);
    return status;
}

int hf__record_swap(hf__record_store *store, const char *name, size_t len, hf_request *request)
{
    return run_on(&(swap){store, .request = request, .deadline = {request->deadline_us}}, name, len);
}

int hf__record_swap_renewal(hf__record_store *store, hf_request *request, hf_renewal *renewal,
                            hf__record_deadline deadline)
{
    swap s = {store, .request = request, .deadline = deadline, .change = {.renewal = renewal}};

    return run_on(&s, renewal->claim->name, renewal->claim->name_len);
}
