/* SPDX-License-Identifier: MIT */
/* See sharing.h. A member in a queue belongs to the thread that removes it. */
#include "stores/sql/server/groups/sharing.h"

#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "base/error.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/opening.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/groups/group_attempt.h"
#include "stores/sql/server/groups/group_release.h"

#define IDLE_MS 50 /* after this time without work, a thread ends */
#define REQUEUES_MAX 3
#define SMALL_GROUP 4  /* fewer releases may wait for more */
#define GROUPS_EAGER 2 /* but not while fewer groups are in flight */

/* Both divide the server timeout. */
#define SPREAD_DIVISOR 8  /* the deadlines within a group differ by this much at most */
#define RESERVE_DIVISOR 4 /* under overload, requests with less time left are passed over */

typedef enum member_state { WAITING, SETTLED, ALONE } member_state;

/* On the stack of the caller of drive(), or else allocated. */
typedef struct hf__db_member {
    struct hf__db_member *prev, *next;
    hf_request           *request;
    int64_t               queued_us;
    pthread_cond_t       *wake; /* of the caller of drive(); NULL: there is none */
    member_state          state;
    int                   skips; /* the groups that have skipped it */
} member;

/* ---- The queues; the caller holds the mutex ---------------------------------------------------------------------- */

static member **queue_of(hf__db_sharing *sharing, const hf_request *request)
{
    return &sharing->queues[request->verb == HF_VERB_RELEASE ? HF__SHARING_RELEASES : HF__SHARING_ATTEMPTS];
}

static bool is_gathering(const hf__db_sharing *sharing)
{
    return sharing->expected > 0 && sharing->queued < HF__GROUP_MAX && sharing->queues[HF__SHARING_RELEASES] == NULL &&
           hf__now_us() < sharing->expected_us;
}

/* Until when the queued releases wait for more; 0: they do not. */
static int64_t releases_wait_us(const hf__db *db)
{
    const hf__db_sharing *sharing = &db->sharing;
    const member         *first = sharing->queues[HF__SHARING_RELEASES];

    if (!db->is_pooled || first == NULL || sharing->queues[HF__SHARING_ATTEMPTS] != NULL)
        return 0;
    if (sharing->groups < GROUPS_EAGER || sharing->queued >= SMALL_GROUP)
        return 0;
    return hf__after_ms(first->queued_us, HF__SHARING_GATHER_MS);
}

static bool is_held_back(const hf__db *db)
{
    return is_gathering(&db->sharing) || releases_wait_us(db) != 0;
}

static void enqueue(hf__db *db, member *m)
{
    hf__db_sharing *sharing = &db->sharing;
    member        **queue = queue_of(sharing, m->request), *before = *queue != NULL ? (*queue)->prev : NULL;
    bool            was_held_back = is_held_back(db);

    while (before != NULL && before->request->deadline_us > m->request->deadline_us)
        before = before != *queue ? before->prev : NULL;
    DL_APPEND_ELEM(*queue, before, m);
    sharing->expected -= sharing->expected > 0 && m->request->verb == HF_VERB_ATTEMPT;
    if (sharing->queued++ == 0 || (was_held_back && !is_held_back(db)))
        pthread_cond_broadcast(&sharing->senders_wake); /* the connection of any one sender may stay taken */
    if (m->request->deadline_us < sharing->timeouts_us)
        pthread_cond_signal(&sharing->timeouts_wake);
}

static void dequeue(hf__db_sharing *sharing, member *m)
{
    DL_DELETE(*queue_of(sharing, m->request), m);
    sharing->queued--;
}

/* When a queued member fails. */
static int64_t due_us(const hf__db *db, const member *m)
{
    const hf_request *request = m->request;

    return request->verb == HF_VERB_ATTEMPT ? hf__db_last_send_us(db, request->deadline_us) : request->deadline_us;
}

/* The queued member that is due first, or NULL. */
static member *earliest(const hf__db *db)
{
    member *release = db->sharing.queues[HF__SHARING_RELEASES], *attempt = db->sharing.queues[HF__SHARING_ATTEMPTS];

    if (release == NULL || attempt == NULL)
        return release != NULL ? release : attempt;
    return due_us(db, release) < due_us(db, attempt) ? release : attempt;
}

/* Under overload the oldest requests are about to time out. To send them first would make every group time out, and
 * each time-out costs a connection. */
static member *first_to_send(const hf__db *db)
{
    const hf__db_sharing *sharing = &db->sharing;
    member               *first = sharing->queues[HF__SHARING_RELEASES], *m;
    int64_t               enough_us = hf__after_ms(hf__now_us(), db->base.env->server_timeout_ms / RESERVE_DIVISOR);

    if (first == NULL)
        first = sharing->queues[HF__SHARING_ATTEMPTS];
    if (sharing->queued > HF__GROUP_MAX)
        DL_FOREACH (first, m)
            if (m->request->deadline_us >= enough_us)
                return m;
    return first;
}

/* Requests that need the table of marks form groups of their own, because only they fail without it. */
static bool needs_marks(const hf_request *request)
{
    return request->verb == HF_VERB_RELEASE ? request->release.complete : request->claim->once != NULL;
}

/* A group ends at its earliest deadline. That must cost no member much of its time, and never more than half. */
static int64_t last_deadline(const hf__db *db, int64_t first_us)
{
    int64_t spread_us = hf__after_ms(0, db->base.env->server_timeout_ms / SPREAD_DIVISOR);

    return first_us + MIN(spread_us, MAX(first_us - hf__now_us(), 0));
}

static void take_group(hf__db_group *group, member **members)
{
    hf__db_sharing *sharing = &group->db->sharing;
    member         *first = first_to_send(group->db), *m, *next;
    int64_t         last_us;

    if (first == NULL)
        return;
    group->deadline_us = first->request->deadline_us;
    last_us = last_deadline(group->db, group->deadline_us);
    for (m = first; m != NULL && m->request->deadline_us <= last_us && group->count < HF__GROUP_MAX; m = next) {
        next = m->next;
        if (needs_marks(m->request) != needs_marks(first->request))
            continue;
        dequeue(sharing, m);
        members[group->count] = m;
        group->requests[group->count++] = m->request;
    }
    sharing->sent += group->count;
    sharing->groups++;
}

/* ---- Handing members back ---------------------------------------------------------------------------------------- */

/* The caller does not hold the mutex. */
static void hand_back(hf__db *db, member *m, member_state state)
{
    hf_request *request = m->request;

    if (m->wake != NULL) {
        pthread_mutex_lock(&db->sharing.mutex);
        m->state = state;
        pthread_cond_signal(m->wake);
        pthread_mutex_unlock(&db->sharing.mutex);
        return;
    }
    free(m);
    if (state == SETTLED)
        request->done(request);
    else
        hf__executor_submit(&db->executor, request);
}

/* The caller holds the mutex, which this unlocks during done(). */
static void fail_queued(hf__db *db, member *m)
{
    hf_request *request = m->request;

    dequeue(&db->sharing, m);
    request->status = db->sharing.closing ? hf__fail(&request->err, HF_EUNREACHABLE,
                                                     "a request to the %s store was not sent: the client was closed",
                                                     db->base.ops->scheme)
                                          : hf__db_fail_unsent(db, m->queued_us, &request->err);
    pthread_mutex_unlock(&db->sharing.mutex);
    hand_back(db, m, SETTLED);
    pthread_mutex_lock(&db->sharing.mutex);
}

/* ---- The threads ------------------------------------------------------------------------------------------------- */

static void join(hf__db_thread *thread)
{
    if (thread->joinable)
        pthread_join(thread->id, NULL);
    thread->joinable = false;
}

/* The caller holds the mutex. A thread that has cleared `running` does not take it again. */
static bool keep_running(hf__db_thread *thread, void *(*run)(void *), void *arg, const char *name)
{
    if (thread->running)
        return true;
    join(thread);
    thread->running = thread->joinable = hf__thread_start(&thread->id, run, arg, name) == 0;
    return thread->running;
}

/*
 * The thread hf-timeouts fails the requests that are still queued at their deadline. It looks at the queues at least
 * once in each idle time, and ends when no request is queued or in flight.
 */
static void *timeouts_run(void *arg)
{
    hf__db         *db = arg;
    hf__db_sharing *sharing = &db->sharing;

    pthread_mutex_lock(&sharing->mutex);
    while (!sharing->closing && sharing->queued + sharing->sent > 0) {
        member *m = earliest(db);
        int64_t now_us = hf__now_us();
        if (m != NULL && due_us(db, m) <= now_us) {
            fail_queued(db, m);
            continue;
        }
        sharing->timeouts_us = MIN(hf__after_ms(now_us, IDLE_MS), m != NULL ? due_us(db, m) : HF_NEVER_US);
        hf__cond_wait_until(&sharing->timeouts_wake, &sharing->mutex, sharing->timeouts_us);
    }
    sharing->timeouts.running = false;
    pthread_mutex_unlock(&sharing->mutex);
    return NULL;
}

static void *sender_run(void *arg);

static bool start_sender(hf__db_sender *sender)
{
    return keep_running(&sender->thread, sender_run, sender, "hf-db-sender");
}

/* Returns whether all threads run. The caller holds the mutex. */
static bool start_threads(hf__db *db)
{
    hf__db_sharing *sharing = &db->sharing;
    bool            running = keep_running(&sharing->timeouts, timeouts_run, db, "hf-timeouts");

    for (int i = 0; running && i < db->pool.size; i++)
        running = start_sender(&sharing->senders[i]);
    return running;
}

/* A renewal locks many rows for a moment, and another group the row of a name that both want. Far from the server, the
 * members that were skipped for that could not all run alone in time. The caller holds the mutex. */
static hf__members requeue_skipped(const hf__db_group *group, member **members)
{
    hf__members requeued = 0;

    if (group->skipped == 0 || group->db->sharing.closing || !start_threads(group->db))
        return 0;
    for (size_t i = 0; i < group->count; i++) {
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): take_group() has set that many members */
        if (!(group->skipped & hf__member(i)) || ++members[i]->skips > REQUEUES_MAX)
            continue;
        enqueue(group->db, members[i]);
        requeued |= hf__member(i);
    }
    return requeued;
}

/* Only the connection that holds a named lock can release it. The caller holds the mutex. */
static void pass_on_unlocks(hf__db_group *group)
{
    hf__db_sharing *sharing = &group->db->sharing;

    for (size_t i = 0; i < group->count && group->db->named_locks && !sharing->closing; i++) {
        hf__db_sender *sender = &sharing->senders[group->locked_on[i]];
        if (!(group->to_unlock & hf__member(i)))
            continue;
        hf__group_unlock_row(&sender->unlocks, &group->requests[i]->claim->id);
        start_sender(sender);
        pthread_cond_broadcast(&sharing->senders_wake);
    }
}

/* Starts the batch with the named locks to release. A closed connection holds none. The caller holds the mutex. */
static void take_unlocks(hf__db_sender *sender, hf__db_group *group)
{
    group->unlocks = sender->unlocks.count > 0 && !sender->unlocks.failed && group->conn->open;
    if (group->unlocks)
        hf__batch_add_set(&group->batch, HF__DB_SET_UNLOCK, &sender->unlocks, NULL, 0);
    hf__batch_clear(&sender->unlocks);
}

static void run_group(hf__db_group *group)
{
    if (group->count == 0 && group->batch.count > 0)
        hf__group_round_trip(group, &(hf__reply){.row = NULL});
    else if (group->count > 0 && group->requests[0]->verb == HF_VERB_RELEASE)
        hf__group_release(group);
    else if (group->count > 0)
        hf__group_attempt(group);
}

/* Far from the server, the requests are left to the other connections during a login. If that has failed, a group
 * reports why. */
static bool leave_to_others_during_login(hf__db *db, hf__db_conn *conn)
{
    if (conn->open || !hf__db_is_far(db))
        return false;
    (void)hf__db_ensure_open(db, conn, hf__db_deadline(db), NULL);
    return conn->opening != NULL;
}

/* The server has refused a further connection, so the senders of the open ones take the requests. */
static void stand_aside(hf__db_sender *sender)
{
    hf__db_sharing *sharing = &sender->db->sharing;

    pthread_mutex_lock(&sharing->mutex);
    hf__batch_clear(&sender->unlocks);
    if (!sharing->closing)
        hf__cond_wait_until(&sharing->senders_wake, &sharing->mutex, hf__after_ms(hf__now_us(), IDLE_MS));
    pthread_mutex_unlock(&sharing->mutex);
}

/* Takes the connection first, so that the group has every request that arrived meanwhile. */
static void send_next(hf__db_sender *sender)
{
    hf__db         *db = sender->db;
    hf__db_sharing *sharing = &db->sharing;
    hf__db_group    group = {.db = db};
    member         *members[HF__GROUP_MAX];
    hf__members     requeued;
    int             number = (int)(sender - sharing->senders);

    if (hf__db_checkout_urgent(db, number, hf__db_deadline(db), &group.conn, &group.batch, NULL) != HF_OK)
        return;
    if (!group.conn->open && hf__pool_is_full(&db->pool)) {
        hf__db_checkin(db, group.conn, &group.batch);
        stand_aside(sender);
        return;
    }
    if (leave_to_others_during_login(db, group.conn)) {
        hf__db_checkin(db, group.conn, &group.batch);
        return;
    }
    group.deadline_us = hf__db_deadline(db);
    pthread_mutex_lock(&sharing->mutex);
    if (!sharing->closing) {
        take_unlocks(sender, &group);
        take_group(&group, members);
    }
    pthread_mutex_unlock(&sharing->mutex);
    run_group(&group);
    pthread_mutex_lock(&sharing->mutex);
    pass_on_unlocks(&group);
    requeued = requeue_skipped(&group, members);
    pthread_mutex_unlock(&sharing->mutex);
    hf__db_checkin(db, group.conn, &group.batch);
    for (size_t i = 0; i < group.count; i++)
        if (!(requeued & hf__member(i))) /* NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): see take_group() */
            hand_back(db, members[i], group.settled & hf__member(i) ? SETTLED : ALONE);
    pthread_mutex_lock(&sharing->mutex);
    sharing->sent -= group.count;
    sharing->groups -= group.count > 0;
    pthread_mutex_unlock(&sharing->mutex);
}

/* Returns false if the thread must end. The caller holds the mutex. */
static bool await_work(hf__db_sender *sender)
{
    hf__db_sharing *sharing = &sender->db->sharing;
    int64_t         until_us = hf__after_ms(hf__now_us(), IDLE_MS);

    while (!sharing->closing && sharing->queued == 0 && sender->unlocks.count == 0) {
        if (hf__now_us() >= until_us)
            return false;
        hf__cond_wait_until(&sharing->senders_wake, &sharing->mutex, until_us);
    }
    while (!sharing->closing && is_gathering(sharing) && sender->unlocks.count == 0)
        hf__cond_wait_until(&sharing->senders_wake, &sharing->mutex, sharing->expected_us);
    while (!sharing->closing && hf__now_us() < (until_us = releases_wait_us(sender->db)))
        hf__cond_wait_until(&sharing->senders_wake, &sharing->mutex, until_us);
    return !sharing->closing;
}

static void *sender_run(void *arg)
{
    hf__db_sender  *sender = arg;
    hf__db_sharing *sharing = &sender->db->sharing;

    pthread_mutex_lock(&sharing->mutex);
    while (await_work(sender)) {
        pthread_mutex_unlock(&sharing->mutex);
        send_next(sender);
        pthread_mutex_lock(&sharing->mutex);
    }
    sender->thread.running = false;
    pthread_mutex_unlock(&sharing->mutex);
    return NULL;
}

/* ---- For the store ----------------------------------------------------------------------------------------------- */

static bool may_share(const hf_request *request)
{
    if (request->verb == HF_VERB_RELEASE)
        return hf__group_takes_release(request);
    return request->verb == HF_VERB_ATTEMPT && hf__group_takes_attempt(request);
}

/* While groups are busy, a connection that is free for a moment is left to them. The caller holds the mutex. */
static bool is_crowded(hf__db *db, const hf_request *request)
{
    const hf_claim *claim = request->claim;
    bool            releases = request->verb == HF_VERB_RELEASE;
    int             number = releases ? hf__db_conn_of(db, claim) : HF__POOL_ANY;
    unsigned        name = releases ? 0 : hf__db_name_hash(claim->name, claim->name_len);
    bool            gathers = releases ? db->is_pooled && db->sharing.groups > 0 : is_gathering(&db->sharing);

    return db->sharing.queued + db->sharing.sent >= (size_t)db->pool.size || gathers ||
           !hf__pool_has_free(&db->pool, number, name) || (!request->driven && hf__executor_is_busy(&db->executor));
}

/* The caller holds the mutex. */
static bool must_queue(hf__db *db, const hf_request *request)
{
    return !db->sharing.closing && is_crowded(db, request) && start_threads(db);
}

/* A claim stops waiting even if its release fails. */
static bool prepare(hf__db *db, const hf_request *request)
{
    if (!may_share(request))
        return false;
    if (request->verb == HF_VERB_RELEASE)
        hf__db_waiters_remove(&db->waiters, db->base.env, &request->claim->id);
    return true;
}

bool hf__sharing_begin(hf__db *db, hf_request *request)
{
    member *m = NULL;

    if (!prepare(db, request))
        return false;
    pthread_mutex_lock(&db->sharing.mutex);
    if (must_queue(db, request) && (m = malloc(sizeof *m)) != NULL) {
        *m = (member){.request = request, .queued_us = hf__now_us()};
        enqueue(db, m);
    }
    pthread_mutex_unlock(&db->sharing.mutex);
    return m != NULL;
}

/* The caller holds the mutex. */
static member_state wait_for_group(hf__db *db, hf_request *request)
{
    pthread_cond_t wake;
    member         m = {.request = request, .queued_us = hf__now_us(), .wake = &wake};

    pthread_cond_init(&wake, NULL);
    enqueue(db, &m);
    while (m.state == WAITING)
        pthread_cond_wait(&wake, &db->sharing.mutex);
    pthread_cond_destroy(&wake);
    return m.state;
}

bool hf__sharing_drive(hf__db *db, hf_request *request)
{
    bool settled;

    if (!prepare(db, request))
        return false;
    pthread_mutex_lock(&db->sharing.mutex);
    settled = must_queue(db, request) && wait_for_group(db, request) == SETTLED;
    pthread_mutex_unlock(&db->sharing.mutex);
    if (settled)
        request->done(request);
    return settled;
}

void hf__sharing_init(hf__db *db)
{
    db->sharing = (hf__db_sharing){.timeouts_us = HF_NEVER_US};
    pthread_mutex_init(&db->sharing.mutex, NULL);
    for (int i = 0; i < HF__POOL_SIZE_MAX; i++) {
        db->sharing.senders[i].db = db;
        hf__batch_init(&db->sharing.senders[i].unlocks, db->driver->dialect, false);
    }
    hf__cond_init(&db->sharing.senders_wake);
    hf__cond_init(&db->sharing.timeouts_wake);
}

void hf__sharing_stop(hf__db *db)
{
    hf__db_sharing *sharing = &db->sharing;

    pthread_mutex_lock(&sharing->mutex);
    sharing->closing = true;
    pthread_cond_broadcast(&sharing->senders_wake);
    pthread_cond_signal(&sharing->timeouts_wake);
    while (sharing->queued > 0)
        fail_queued(db, earliest(db));
    pthread_mutex_unlock(&sharing->mutex);
    for (int i = 0; i < HF__POOL_SIZE_MAX; i++)
        join(&sharing->senders[i].thread);
    join(&sharing->timeouts);
}

void hf__sharing_finish(hf__db *db)
{
    for (int i = 0; i < HF__POOL_SIZE_MAX; i++)
        hf__batch_free(&db->sharing.senders[i].unlocks);
    pthread_cond_destroy(&db->sharing.timeouts_wake);
    pthread_cond_destroy(&db->sharing.senders_wake);
    pthread_mutex_destroy(&db->sharing.mutex);
}
