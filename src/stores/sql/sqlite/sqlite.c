/* SPDX-License-Identifier: MIT */
/*
 * The sqlite: store: the ticket queue (stores/sql/queue/queue.h) in one SQLite file, for the processes of one machine.
 *
 * Each operation runs inside begin() under the connection's mutex, in a transaction of its own or of a group. Waiters
 * are woken after the commit, with no lock held.
 *
 * There is no table of names, which would cost a second page write per acquire. The file's write lock orders all
 * writers, and tickets come from a clock (connection/meta.h). So an idle name leaves nothing behind.
 */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <holdfast/store.h>

#include "base/error.h"
#include "base/id.h"
#include "base/request.h"
#include "base/threads/fair_mutex.h"
#include "base/time/clock.h"
#include "stores/sql/sqlite/check.h"
#include "stores/sql/sqlite/connection/conn.h"
#include "stores/sql/sqlite/connection/fork_registry.h"
#include "stores/sql/sqlite/connection/reserve.h"
#include "stores/sql/sqlite/files/fifo.h"
#include "stores/sql/sqlite/files/listener.h"
#include "stores/sql/sqlite/files/path.h"
#include "stores/sql/sqlite/locks/group.h"

#define DEAD_AT_ONCE 64 /* dead clients that one open cleans up */

extern const hf_store_ops hf__sqlite_ops;

/* The commits of operations are numbered, so that completions can share a sync. */
typedef struct commits {
    uint64_t committed, synced; /* the last of each; a failed sync counts too */
    uint64_t failed;            /* the last one whose sync has failed */
    hf_error failure;
} commits;

typedef struct sqlite_store {
    hf_store            base;
    hf__sqlite_path     path;
    hf__fifos           fifos;
    hf__sqlite_listener listener;
    hf__fair_mutex      mutex; /* guards conn, txn and commits; taken before listener.mutex */
    hf__conn            conn;
    hf__fork_entry      fork_entry;
    atomic_bool         left_behind; /* a release has failed, so claims may remain */
    hf__txn             txn;
    commits             commits;
} sqlite_store;

/* ---- Hooks for transactions -------------------------------------------------------------------------------------- */

static hf__liveness_state hook_alive(void *owner, const hf__liveness *liveness)
{
    sqlite_store *store = owner;

    return hf__fifos_alive(&store->fifos, liveness);
}

static bool hook_add_waiter(void *owner, const hf_claim *claim, const hf__liveness *clients, size_t count)
{
    sqlite_store *store = owner;

    return hf__sqlite_listener_add(&store->listener, claim, clients, count);
}

static void hook_remove_waiter(void *owner, const hf_claim *claim)
{
    sqlite_store *store = owner;

    hf__sqlite_listener_remove(&store->listener, claim);
}

static const hf__txn_hooks hooks = {hook_alive, hook_add_waiter, hook_remove_waiter};

/* ---- The connection's mutex -------------------------------------------------------------------------------------- */

static int fail_in_queue(const sqlite_store *store, hf_error *err)
{
    return hf__fail(err, HF_EUNREACHABLE,
                    "the lock database %s: timed out in this client's own queue, behind earlier calls; they are too "
                    "many, or another process holds the file's write lock and is stopped",
                    store->path.text);
}

static int lock_until(sqlite_store *store, int64_t deadline_us, hf_error *err)
{
    return hf__fair_mutex_lock(&store->mutex, deadline_us) ? HF_OK : fail_in_queue(store, err);
}

/* Renewals and releases go first. That also keeps the table of claims small, so that a commit writes fewer pages. */
static bool is_urgent(const hf_request *request)
{
    return request->verb == HF_VERB_RENEW || request->verb == HF_VERB_RELEASE;
}

static int lock_for(sqlite_store *store, hf_request *request)
{
    if (!is_urgent(request))
        return lock_until(store, request->deadline_us, &request->err);
    return hf__fair_mutex_lock_urgent(&store->mutex, request->deadline_us) ? HF_OK
                                                                           : fail_in_queue(store, &request->err);
}

/* ---- Waking waiters ---------------------------------------------------------------------------------------------- */

/* Returns true if one of the waiters is dead. Its claim must then be removed for the next waiter. */
static bool send_wakes(sqlite_store *store, const hf__txn_wakes *wakes)
{
    const hf_store_env *env = store->base.env;
    bool                dead = false;

    for (size_t i = 0; i < wakes->count; i++) {
        const hf__txn_wake *wake = &wakes->list[i];
        if (hf__id_equal(&wake->liveness.client, &env->client))
            env->post_claim(env->core, &wake->claim);
        else if (wake->liveness.inode != 0 && hf__fifos_wake(&store->fifos, &wake->liveness, &wake->claim) == HF__DEAD)
            dead = true;
    }
    return dead;
}

static int reap(sqlite_store *store, const char *name, size_t len, int64_t deadline_us, hf__txn_wakes *wakes)
{
    int status = lock_until(store, deadline_us, NULL);

    if (status != HF_OK)
        return status;
    status = hf__txn_reap(&store->txn, name, len, deadline_us, wakes, NULL);
    hf__fair_mutex_unlock(&store->mutex);
    return status;
}

/* Removes dead waiters until all woken ones are alive. After the deadline, their successors must do that. */
static void wake_and_reap(sqlite_store *store, hf__txn_wakes *wakes, const char *name, size_t len, int64_t deadline_us)
{
    while (send_wakes(store, wakes)) {
        if (reap(store, name, len, deadline_us, wakes) != HF_OK)
            return;
    }
}

/* ---- Syncing completions ----------------------------------------------------------------------------------------- */

/* Under the mutex. After a failed sync, a later one may succeed without the lost pages. */
static int sync_through(sqlite_store *store, uint64_t number, hf_error *err)
{
    commits *all = &store->commits;

    if (number > all->synced) {
        all->synced = all->committed;
        if (hf__conn_ops.sync(&store->conn, &all->failure) != HF_OK)
            all->failed = all->committed;
    }
    if (number > all->failed)
        return HF_OK;
    *err = all->failure;
    return err->status;
}

/* The threads that already wait for the mutex commit first, so one sync serves all of their completions. */
static int sync_completion(sqlite_store *store, const hf__sqlite_operation *op)
{
    int status = lock_until(store, op->request->deadline_us, &op->request->err);

    if (status != HF_OK)
        return status;
    status = sync_through(store, op->commit, &op->request->err);
    hf__fair_mutex_unlock(&store->mutex);
    return status;
}

/* ---- Operations -------------------------------------------------------------------------------------------------- */

/* A failed transaction may have left a verdict. */
static int run_alone(sqlite_store *store, hf__sqlite_operation *op)
{
    int status, tries = 0;

    do {
        op->request->verdict = (hf_verdict){.answer = HF_REFUSED};
        status = op->run(&store->txn, op->request, &op->wakes);
    } while (status != HF_OK && hf__reserve_recover(&store->conn, &op->request->err, &tries));
    return status;
}

static int run_and_unlock(sqlite_store *store, hf__sqlite_operation *op, bool in_group)
{
    uint64_t commit = ++store->commits.committed;
    int      status = HF_OK;

    if (!in_group || !hf__sqlite_group_run(&store->txn, &store->mutex, op, commit)) {
        op->commit = commit;
        status = run_alone(store, op);
    }
    hf__fair_mutex_unlock(&store->mutex);
    return status;
}

static int run_operation(sqlite_store *store, hf__sqlite_operation *op, bool in_group)
{
    hf_request *request = op->request;

    op->wakes.count = 0;
    switch (hf__fair_mutex_offer(&store->mutex, in_group ? op : NULL, is_urgent(request), request->deadline_us)) {
    case HF__FAIR_MUTEX_LOCKED:
        return run_and_unlock(store, op, in_group);
    case HF__FAIR_MUTEX_SERVED:
        return op->commit != 0 ? HF_OK : run_operation(store, op, false);
    default:
        return fail_in_queue(store, &request->err);
    }
}

static void run_and_wake(sqlite_store *store, hf_request *request, hf__sqlite_operation_fn *run, const char *name,
                         size_t len)
{
    hf__sqlite_operation op = {.run = run, .request = request};

    request->status = run_operation(store, &op, hf__sqlite_group_takes(request));
    if (request->status == HF_OK && hf__request_completes(request) && request->verdict.found)
        request->status = sync_completion(store, &op);
    if (op.wakes.count > 0)
        wake_and_reap(store, &op.wakes, name, len, request->deadline_us);
    free(op.wakes.list);
}

static void do_renew(sqlite_store *store, hf_request *request)
{
    int tries = 0;

    for (size_t i = 0; i < request->renew.count; i++)
        request->renew.renewals[i].answer = HF_RENEWAL_UNKNOWN;
    request->status = lock_for(store, request);
    if (request->status != HF_OK)
        return;
    do {
        request->status = hf__txn_renew(&store->txn, request);
    } while (request->status != HF_OK && hf__reserve_recover(&store->conn, &request->err, &tries));
    hf__fair_mutex_unlock(&store->mutex);
}

static void do_list(sqlite_store *store, hf_request *request)
{
    hf__listing  listing = {.items = NULL};
    hf__sql_page page;

    hf__sql_page_init(&page, request);
    do {
        request->status = lock_for(store, request);
        if (request->status != HF_OK)
            return;
        request->status = hf__txn_list(&store->txn, request, &page, &listing);
        hf__fair_mutex_unlock(&store->mutex);
        request->status = hf__listing_deliver(&listing, request, request->status);
    } while (request->status == HF_OK && hf__sql_page_next(&page, &listing, request));
}

static void do_check(sqlite_store *store, hf_request *request)
{
    hf__sqlite_findings findings;

    request->status = lock_for(store, request);
    if (request->status != HF_OK)
        return;
    request->status = hf__sqlite_check(&store->conn, &store->fifos, request->deadline_us, &findings, &request->err);
    hf__fair_mutex_unlock(&store->mutex);
    if (request->status == HF_OK)
        hf__sqlite_findings_deliver(&findings, request);
}

/* A failed release may leave its claim behind. Other clients must be able to see later that its client is dead. */
static void do_release(sqlite_store *store, hf_request *request)
{
    run_and_wake(store, request, hf__txn_release, request->claim->name, request->claim->name_len);
    if (request->status != HF_OK)
        atomic_store(&store->left_behind, true);
}

static void sqlite_begin(hf_store *base, hf_request *request)
{
    sqlite_store *store = (sqlite_store *)base;

    memset(&request->verdict, 0, sizeof request->verdict);
    switch (request->verb) {
    case HF_VERB_ATTEMPT:
        run_and_wake(store, request, hf__txn_attempt, request->claim->name, request->claim->name_len);
        break;
    case HF_VERB_RELEASE:
        do_release(store, request);
        break;
    case HF_VERB_BREAK:
        run_and_wake(store, request, hf__txn_break, request->name, request->name_len);
        break;
    case HF_VERB_RENEW:
        do_renew(store, request);
        break;
    case HF_VERB_LIST:
    case HF_VERB_LIST_MARKS:
        do_list(store, request);
        break;
    case HF_VERB_DETACH:
    case HF_VERB_ATTACH:
        run_and_wake(store, request, hf__txn_detach_or_attach, request->claim->name, request->claim->name_len);
        break;
    case HF_VERB_CHECK:
        do_check(store, request);
        break;
    default:
        request->status =
            hf__fail(&request->err, HF_EUNSUPPORTED, "the sqlite store does not support operation %d", request->verb);
    }
    request->done(request);
}

static void sqlite_watch(hf_store *base, hf_claim *claim, bool dozes)
{
    (void)dozes;
    hf__sqlite_listener_watch(&((sqlite_store *)base)->listener, claim);
}

static void sqlite_unwatch(hf_store *base, hf_claim *claim)
{
    hf__sqlite_listener_unwatch(&((sqlite_store *)base)->listener, claim);
}

static int64_t sqlite_clock_us(hf_store *base)
{
    (void)base;
    return hf__now_us();
}

/* ---- Open and close ---------------------------------------------------------------------------------------------- */

typedef struct orphans {
    const hf__liveness *dead;
    size_t              dead_count;
    struct {
        char  *text;
        size_t len;
    }     *names;
    size_t count;
    bool   failed;
} orphans;

static bool is_dead_client(const orphans *found, const hf__sql_value *client, int64_t inode)
{
    for (size_t i = 0; i < found->dead_count; i++) {
        if (client->len == sizeof found->dead[i].client && found->dead[i].inode == inode &&
            memcmp(client->bytes, found->dead[i].client.bytes, client->len) == 0)
            return true;
    }
    return false;
}

static bool on_owner_row(void *arg, const hf__sql_value *columns, int count)
{
    orphans *found = arg;

    (void)count;
    if (!is_dead_client(found, &columns[1], columns[2].number))
        return true;
    if (found->count > 0 && found->names[found->count - 1].len == columns[0].len &&
        memcmp(found->names[found->count - 1].text, columns[0].bytes, columns[0].len) == 0)
        return true;
    void *names = realloc(found->names, (found->count + 1) * sizeof found->names[0]);
    char *text = malloc(columns[0].len + 1);
    if (names != NULL)
        found->names = names;
    found->failed = names == NULL || text == NULL;
    if (found->failed) {
        free(text);
        return false;
    }
    memcpy(text, columns[0].bytes, columns[0].len);
    found->names[found->count].text = text;
    found->names[found->count++].len = columns[0].len;
    return true;
}

/* Finds the names with claims of the dead clients, in one pass over the table. */
static int find_orphans(sqlite_store *store, orphans *found, int64_t deadline_us)
{
    int status = lock_until(store, deadline_us, NULL);

    if (status != HF_OK)
        return status;
    status = hf__conn_ops.begin(&store->conn, false, deadline_us, NULL);
    if (status == HF_OK) {
        status = hf__conn_ops.run(&store->conn, HF__SQL_OWNERS, NULL, 0, on_owner_row, found, NULL, NULL);
        hf__conn_ops.rollback(&store->conn);
    }
    hf__fair_mutex_unlock(&store->mutex);
    return status == HF_OK && found->failed ? HF_EEXHAUSTED : status;
}

/*
 * Removes the claims of dead clients, and then their FIFOs. A dead client makes no new claims between the two steps.
 * Nothing depends on this cleanup, so after a failure it is left to the next open.
 */
static void clean_up_dead_clients(sqlite_store *store, int64_t deadline_us)
{
    hf__liveness  dead[DEAD_AT_ONCE];
    orphans       found = {.dead = dead, .dead_count = hf__fifos_dead(&store->fifos, dead, DEAD_AT_ONCE)};
    hf__txn_wakes wakes = {.count = 0};
    int           status;

    if (found.dead_count == 0)
        return;
    status = find_orphans(store, &found, deadline_us);
    for (size_t i = 0; i < found.count && status == HF_OK; i++) {
        status = reap(store, found.names[i].text, found.names[i].len, deadline_us, &wakes);
        if (status == HF_OK)
            wake_and_reap(store, &wakes, found.names[i].text, found.names[i].len, deadline_us);
    }
    for (size_t i = 0; i < found.dead_count && status == HF_OK; i++)
        hf__fifos_remove_dead(&store->fifos, &dead[i]);
    for (size_t i = 0; i < found.count; i++)
        free(found.names[i].text);
    free(found.names);
    free(wakes.list);
}

static int sqlite_open(hf_store *base, const hf_url *url, hf_error *err)
{
    sqlite_store *store = (sqlite_store *)base;
    int64_t       deadline_us = hf__after_ms(hf__now_us(), base->env->server_timeout_ms);
    int           status;

    if (!sqlite3_threadsafe())
        return hf__fail(err, HF_EUNSUPPORTED,
                        "the SQLite in this program was built with SQLITE_THREADSAFE=0, but sqlite: uses it from "
                        "several threads; build it with SQLITE_THREADSAFE=1 or 2, or use another store");
    status = hf__sqlite_path_open(&store->path, url, err);
    if (status != HF_OK)
        return status;
    hf__fair_mutex_init(&store->mutex);
    store->fork_entry = (hf__fork_entry){.mutex = &store->mutex, .conn = &store->conn};
    status = hf__fork_registry_open(&store->fork_entry, &store->path, deadline_us, err);
    if (status != HF_OK)
        goto finish_mutex;
    status = hf__sqlite_path_check_wal_files(&store->path, err); /* again, for the newly created files */
    if (status == HF_OK)
        status = hf__fifos_open(&store->fifos, &store->path, &base->env->client, err);
    if (status != HF_OK)
        goto close_conn;
    status = hf__sqlite_listener_open(&store->listener, base->env, &store->fifos, err);
    if (status != HF_OK)
        goto close_fifos;
    store->txn = (hf__txn){.ops = &hf__conn_ops,
                           .conn = &store->conn,
                           .hooks = &hooks,
                           .owner = store,
                           .env = base->env,
                           .self = store->fifos.self};
    hf__write_queue_open(&store->conn.write_queue, &store->fifos, &store->path);
    if (base->env->set_life_fd != NULL && store->fifos.read_fd >= 0)
        base->env->set_life_fd(base->env->core, store->fifos.read_fd);
    if (base->env->set_life_path != NULL && store->fifos.read_fd >= 0)
        base->env->set_life_path(base->env->core, store->fifos.path);
    clean_up_dead_clients(store, deadline_us);
    return HF_OK;

close_fifos:
    hf__fifos_close(&store->fifos, false);
close_conn:
    hf__fork_registry_close(&store->fork_entry);
finish_mutex:
    hf__fair_mutex_finish(&store->mutex);
    return status;
}

/* Removes the FIFO before it closes the connection. Without a FIFO, the client is never taken for dead. */
static void sqlite_close(hf_store *base)
{
    sqlite_store *store = (sqlite_store *)base;

    hf__sqlite_listener_close(&store->listener);
    hf__write_queue_unlink(&store->conn.write_queue);
    hf__fifos_close(&store->fifos, store->left_behind);
    hf__txn_finish(&store->txn);
    hf__fork_registry_close(&store->fork_entry);
    hf__fair_mutex_finish(&store->mutex);
}

static const char *sqlite_where(hf_store *base)
{
    return ((sqlite_store *)base)->path.url;
}

const hf_store_ops hf__sqlite_ops = {
    .abi = HF_STORE_ABI,
    .scheme = "sqlite",
    .size = sizeof(sqlite_store),
    .caps = HF_CAP_IN_CALL | HF_CAP_FIFO | HF_CAP_LEASED_PLACE | HF_CAP_FENCE | HF_CAP_KEEP | HF_CAP_SEMAPHORE |
            HF_CAP_RW | HF_CAP_FAIR | HF_CAP_SAME_CLOCK | HF_CAP_ONCE | HF_CAP_DETACH | HF_CAP_PREFIX,
    .open = sqlite_open,
    .close = sqlite_close,
    .begin = sqlite_begin,
    .watch = sqlite_watch,
    .unwatch = sqlite_unwatch,
    .clock_us = sqlite_clock_us,
    .where = sqlite_where,
};
