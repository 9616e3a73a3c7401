/* SPDX-License-Identifier: MIT */
/* See poller.h. */
#include "stores/sql/server/locks/poller.h"

#include <stdckdint.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "base/id.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"

#define WAITERS_MAX 500 /* of one request. MariaDB plans a list of 1,000 names as a join */
#define RETRY_MS 300
#define BUSY_MS 1000
#define REST_MOST_MS 25
#define EXTRA_MAX 32
#define WAKE_MS 300      /* for so long after a wake, an attempt is not taken for a timed retry */
#define ALONE_MAX 2      /* more waiters that are woken together attempt in a group */
#define RECHECK_MS 10000 /* a scan cannot see that a waiter has lost its row, but a poll can */

enum { COLUMN_NAME, COLUMN_ID, COLUMN_WEIGHT, COLUMN_CAPACITY, COLUMNS };

/* One request. */
typedef struct tick {
    hf__db   *db;
    hf__batch batch;
    hf_id     ids[WAITERS_MAX];
    size_t    count;
    int64_t   took_us; /* without the wait for a connection */

    /* The queue whose rows are arriving. */
    char    name[HF_NAME_MAX];
    size_t  name_len;
    int64_t taken, position;
} tick;

static void schedule(hf__db_waiter *waiter, int64_t now_us, int64_t ms)
{
    waiter->poll_us = hf__after_ms(now_us, ms);
    waiter->polled_us = now_us;
    waiter->in_poll = false;
}

static bool is_idle(const hf__db_waiter *waiter)
{
    return waiter->poll_us >= hf__after_ms(waiter->polled_us, HF__DB_POLL_MOST_MS);
}

/* The pause before an extra request. It vanishes if wake-ups pay for many more requests than are sent. */
static int64_t rest_ms(const hf__db_poller *poller)
{
    return MAX(REST_MOST_MS - (int64_t)poller->extra, 0);
}

/* The number of polls that so many waiters need. */
static int64_t turns(size_t waiters)
{
    return (int64_t)((waiters + WAITERS_MAX - 1) / WAITERS_MAX);
}

/* Among waiters of one class, due_us() rises with poll_us. */
typedef enum waiter_class {
    CLASS_ACTIVE,
    CLASS_SCANNABLE, /* idle, and next for a mutex or a write lock */
    CLASS_NEXT,      /* idle, and next for anything else */
    CLASS_BEHIND,    /* idle, and not next */
    CLASSES
} waiter_class;

static waiter_class class_of(const hf__db_waiter *waiter)
{
    if (!is_idle(waiter))
        return CLASS_ACTIVE;
    if (waiter->pace.position != 1)
        return CLASS_BEHIND;
    return waiter->is_exclusive ? CLASS_SCANNABLE : CLASS_NEXT;
}

static bool scans(const hf__db_poller *poller)
{
    if (poller->extra > 0 && hf__db_scans_go_on(&poller->plan, (int64_t)poller->scannable, poller->sent_us))
        return true;
    return poller->scannable > WAITERS_MAX && poller->sent_us >= poller->plan.resume_us;
}

static bool is_scanned(const hf__db_poller *poller, const hf__db_waiter *waiter)
{
    return class_of(waiter) == CLASS_SCANNABLE && scans(poller);
}

/* Until when the last scan stands in for the waiter's poll. */
static int64_t covered_us(const hf__db_poller *poller, const hf__db_waiter *waiter)
{
    int64_t recheck_us = hf__after_ms(waiter->polled_us, RECHECK_MS);

    return is_scanned(poller, waiter) ? MIN(poller->plan.covered_us, recheck_us) : 0;
}

/* The next turn of idle waiters that do not fit into one poll. */
static int64_t turn_us(const hf__db_poller *poller)
{
    if (poller->polled <= WAITERS_MAX)
        return 0;
    return hf__after_ms(poller->sent_us, HF__DB_POLL_MOST_MS / turns(poller->polled));
}

static int64_t due_us(const hf__db_poller *poller, const hf__db_waiter *waiter)
{
    if (!is_idle(waiter))
        return waiter->poll_us;
    if (poller->extra > 0 && waiter->pace.position == 1 && !is_scanned(poller, waiter))
        return hf__after_ms(waiter->polled_us, rest_ms(poller));
    return MAX(waiter->poll_us, MAX(covered_us(poller, waiter), turn_us(poller)));
}

static bool is_nearly_due(const hf__db_poller *poller, const hf__db_waiter *waiter, int64_t now_us)
{
    if (waiter->poll_us == 0 || now_us < covered_us(poller, waiter))
        return false;
    return waiter->polled_us / 2 + MIN(due_us(poller, waiter), waiter->poll_us) / 2 <= now_us;
}

/* ---- The request ------------------------------------------------------------------------------------------------- */

/* Takes those that are nearly due as well, so that they fall into step. */
static void take_due(tick *t, hf__db_waiter **chosen, bool also_idle, size_t most)
{
    hf__db_waiters *waiters = &t->db->waiters;
    hf__db_waiter  *waiter, *next;
    int64_t         now_us = hf__now_us();

    DL_FOREACH_SAFE (waiters->list, waiter, next) {
        if (t->count == most)
            return;
        if (!is_nearly_due(&t->db->poller, waiter, now_us) || (is_idle(waiter) && !also_idle))
            continue;
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a list that holds the waiter is not empty */
        DL_DELETE(waiters->list, waiter);
        DL_APPEND(*chosen, waiter);
        waiter->in_poll = true;
        t->ids[t->count++] = waiter->id;
    }
}

/* Idle waiters must not crowd out the others. The chosen ones move to the end of the list, so that a full request
 * starves no waiter. The caller holds the mutex. */
static void choose_waiters(tick *t)
{
    hf__db_waiters *waiters = &t->db->waiters;
    hf__db_waiter  *chosen = NULL, *waiter;
    size_t          index = 0;
    int64_t         last_ticket = 0;
    hf__batch       names;

    t->count = 0;
    take_due(t, &chosen, false, WAITERS_MAX / 2);
    take_due(t, &chosen, true, WAITERS_MAX);
    hf__batch_init(&names, t->batch.dialect, false);
    DL_FOREACH (chosen, waiter) {
        hf__batch_add_item(&names, HF__BYTES(waiter->name, waiter->name_len), index++, t->count);
        last_ticket = MAX(last_ticket, waiter->ticket);
    }
    hf__batch_clear(&t->batch);
    hf__batch_add_set(&t->batch, HF__DB_POLL, &names, &HF__NUMBER(last_ticket), 1);
    hf__batch_free(&names);
    DL_CONCAT(waiters->list, chosen);
}

static void note_blocked(hf__db_waiters *waiters, const hf_id *id, int64_t position)
{
    int64_t        now_us = hf__now_us();
    hf__db_waiter *waiter;

    pthread_mutex_lock(&waiters->mutex);
    waiter = hf__db_waiters_find(waiters, id);
    if (waiter != NULL && waiter->in_poll)
        schedule(waiter, now_us, hf__db_pace_poll_ms(&waiter->pace, position, now_us));
    pthread_mutex_unlock(&waiters->mutex);
}

static void forget_queue(void *arg)
{
    ((tick *)arg)->name_len = 0;
}

static bool on_row(void *arg, const hf__sql_value *columns, int count)
{
    tick                *t = arg;
    const hf__sql_value *name = &columns[COLUMN_NAME];
    hf_id                id;

    if (count != COLUMNS || name->len == 0 || name->len > sizeof t->name)
        return true;
    if (name->len != t->name_len || memcmp(name->bytes, t->name, name->len) != 0) {
        memcpy(t->name, name->bytes, name->len);
        t->name_len = name->len;
        t->taken = t->position = 0;
    }
    if (ckd_add(&t->taken, t->taken, columns[COLUMN_WEIGHT].number))
        t->taken = INT64_MAX;
    if (t->taken <= columns[COLUMN_CAPACITY].number)
        return true;
    hf__sql_bytes_read(&id, sizeof id, &columns[COLUMN_ID]);
    note_blocked(&t->db->waiters, &id, ++t->position);
    return true;
}

/* A request that waits for a locked row may keep the only open connection for long. */
static hf__db_conn *take_conn(hf__db *db)
{
    hf__pool_wish wish = {.number = HF__POOL_ANY, .urgent = true, .last = true, .polls = true};
    hf__db_conn  *conn = hf__pool_take(&db->pool, wish, hf__after_ms(hf__now_us(), BUSY_MS));

    wish.polls = false;
    return conn != NULL ? conn : hf__pool_take(&db->pool, wish, 0);
}

/* Called with the mutex held. Releases it meanwhile. */
static bool send_batch(tick *t, hf__reply *reply)
{
    hf__db      *db = t->db;
    hf__db_conn *conn;
    int          status = HF_EUNREACHABLE;

    pthread_mutex_unlock(&db->waiters.mutex);
    conn = take_conn(db);
    if (conn != NULL) {
        int64_t sent_us = hf__now_us();
        conn->stop_fd = db->closing.fd;
        reply->restart(t);
        status = hf__db_round_trip(db, conn, &t->batch, hf__db_deadline(db), reply, NULL);
        t->took_us = hf__now_us() - sent_us;
        hf__pool_return(&db->pool, conn);
    }
    pthread_mutex_lock(&db->waiters.mutex);
    return status == HF_OK;
}

/* Keeps the ids of the waiters that the reply did not show as blocked. The caller holds the mutex. */
static void select_woken(tick *t, bool answered)
{
    hf__db_poller *poller = &t->db->poller;
    int64_t        now_us = hf__now_us();
    size_t         woken = 0;

    for (size_t i = 0; i < t->count; i++) {
        hf__db_waiter *waiter = hf__db_waiters_find(&t->db->waiters, &t->ids[i]);
        if (waiter == NULL || !waiter->in_poll)
            continue;
        if (answered) {
            poller->extra = MIN(poller->extra + is_idle(waiter), EXTRA_MAX);
            hf__db_waiter_stop_polling(waiter);
            waiter->quiet_until_us = MAX(waiter->quiet_until_us, hf__after_ms(now_us, WAKE_MS));
            t->ids[woken++] = waiter->id;
        } else {
            schedule(waiter, now_us, RETRY_MS);
        }
    }
    t->count = woken;
}

/* Called with the mutex held. Releases it during the posts. */
static void wake(tick *t, bool answered)
{
    const hf_store_env *env = t->db->base.env;

    select_woken(t, answered);
    pthread_mutex_unlock(&t->db->waiters.mutex);
    if (t->count > ALONE_MAX)
        hf__sharing_expect(&t->db->sharing, t->count);
    for (size_t i = 0; i < t->count; i++)
        env->post_claim(env->core, &t->ids[i]);
    pthread_mutex_lock(&t->db->waiters.mutex);
}

static void poll_once(tick *t)
{
    hf__db_poller *poller = &t->db->poller;
    bool           answered;

    choose_waiters(t);
    poller->sent_us = hf__now_us();
    answered = send_batch(t, &(hf__reply){.row = on_row, .arg = t, .restart = forget_queue});
    poller->extra = answered && poller->extra > 0 ? poller->extra - 1 : 0;
    wake(t, answered);
}

/* ---- The scan ---------------------------------------------------------------------------------------------------- */

static void forget_ids(void *arg)
{
    ((tick *)arg)->count = 0;
}

static bool on_scanned_row(void *arg, const hf__sql_value *columns, int count)
{
    tick *t = arg;

    if (count > 0 && t->count < WAITERS_MAX)
        hf__sql_bytes_read(&t->ids[t->count++], sizeof(hf_id), &columns[0]);
    return true;
}

/* The caller holds the mutex. */
static void note_found(tick *t)
{
    for (size_t i = 0; i < t->count; i++) {
        hf__db_waiter *waiter = hf__db_waiters_find(&t->db->waiters, &t->ids[i]);
        if (waiter != NULL)
            waiter->in_poll = waiter->poll_us != 0;
    }
}

static void plan_next_scan(const tick *t, bool answered)
{
    hf__db_poller *poller = &t->db->poller;
    int64_t        server_us = t->took_us - atomic_load(&t->db->trip_us);
    hf__db_scan    scan = {.answered = answered,
                           .whole = t->count < WAITERS_MAX,
                           .ended_us = hf__now_us(),
                           .server_us = MAX(server_us, 0),
                           .waiters = (int64_t)poller->scannable,
                           .polls = turns(poller->polled) - turns(poller->polled - poller->scannable)};

    hf__db_scan_plan_update(&poller->plan, &scan);
}

static void scan_once(tick *t)
{
    hf__db        *db = t->db;
    hf__db_poller *poller = &db->poller;
    hf__sql_value  client = HF__BYTES(db->base.env->client.bytes, sizeof(hf_id));
    bool           answered;

    hf__batch_clear(&t->batch);
    hf__batch_add(&t->batch, HF__DB_SCAN, &client, 1);
    answered = send_batch(t, &(hf__reply){.row = on_scanned_row, .arg = t, .restart = forget_ids});
    poller->extra -= poller->extra > 0;
    plan_next_scan(t, answered);
    if (!answered)
        return;
    note_found(t);
    wake(t, true);
}

/* ---- The thread -------------------------------------------------------------------------------------------------- */

/* Counts the waiters, and finds the one of each class that is due first. The caller holds the mutex. */
static void survey(hf__db_poller *poller, const hf__db_waiters *waiters, const hf__db_waiter *firsts[CLASSES])
{
    const hf__db_waiter *waiter;

    poller->polled = poller->scannable = 0;
    DL_FOREACH (waiters->list, waiter) {
        if (waiter->poll_us == 0)
            continue;
        waiter_class class = class_of(waiter);
        poller->polled++;
        poller->scannable += class == CLASS_SCANNABLE;
        if (firsts[class] == NULL || waiter->poll_us < firsts[class]->poll_us)
            firsts[class] = waiter;
    }
}

/* The caller holds the mutex. */
static int64_t first_due_us(hf__db_poller *poller, const hf__db_waiters *waiters)
{
    const hf__db_waiter *firsts[CLASSES] = {NULL};
    int64_t              first_us = HF_NEVER_US;

    survey(poller, waiters, firsts);
    for (int i = 0; i < CLASSES; i++)
        if (firsts[i] != NULL)
            first_us = MIN(first_us, due_us(poller, firsts[i]));
    return first_us;
}

static int64_t scan_due_us(const hf__db_poller *poller)
{
    if (!scans(poller))
        return HF_NEVER_US;
    return poller->extra > 0 ? hf__after_ms(poller->plan.ended_us, rest_ms(poller)) : poller->plan.idle_us;
}

static void *poller_run(void *arg)
{
    hf__db        *db = arg;
    hf__db_poller *poller = &db->poller;
    tick           t = {.db = db};

    hf__batch_init(&t.batch, db->driver->dialect, false);
    pthread_mutex_lock(&db->waiters.mutex);
    while (!poller->closing) {
        int64_t poll_us = first_due_us(poller, &db->waiters), scan_us = scan_due_us(poller), now_us = hf__now_us();

        poller->next_us = MIN(poll_us, scan_us);
        if (poller->next_us <= now_us && poll_us <= scan_us)
            poll_once(&t);
        else if (poller->next_us <= now_us)
            scan_once(&t);
        else
            hf__cond_wait_until(&poller->wake, &db->waiters.mutex, poller->next_us);
    }
    pthread_mutex_unlock(&db->waiters.mutex);
    hf__batch_free(&t.batch);
    return NULL;
}

/* Names that are awaited together are often released together, so they should not share a request. */
static void move_to_random_place(hf__db_waiters *waiters, hf__db_waiter *waiter)
{
    hf__db_waiter *other = waiters->list;

    for (int64_t steps = hf__random_below(HASH_COUNT(waiters->by_id)); steps > 0; steps--)
        other = other->next;
    if (other == waiter)
        return;
    DL_DELETE(waiters->list, waiter);
    DL_PREPEND_ELEM(waiters->list, other, waiter);
}

bool hf__db_poller_add(hf__db *db, hf__db_waiter *waiter, int64_t ms)
{
    hf__db_poller *poller = &db->poller;

    if (!poller->started && !poller->closing)
        poller->started = hf__thread_start(&poller->thread, poller_run, db, "hf-db-poller") == 0;
    if (!poller->started)
        return false;
    if (waiter->polled_us == 0 && HASH_COUNT(db->waiters.by_id) > WAITERS_MAX)
        move_to_random_place(&db->waiters, waiter);
    schedule(waiter, hf__now_us(), ms);
    if (waiter->poll_us < poller->next_us)
        pthread_cond_signal(&poller->wake);
    return true;
}

void hf__db_poller_init(hf__db *db)
{
    db->poller = (hf__db_poller){.started = false};
    hf__cond_init(&db->poller.wake);
}

void hf__db_poller_finish(hf__db *db)
{
    pthread_mutex_lock(&db->waiters.mutex);
    db->poller.closing = true;
    pthread_cond_signal(&db->poller.wake);
    pthread_mutex_unlock(&db->waiters.mutex);
    if (db->poller.started)
        pthread_join(db->poller.thread, NULL);
    pthread_cond_destroy(&db->poller.wake);
}
