/* SPDX-License-Identifier: MIT */
/* The entry points of a database store: open, close, and the dispatch of requests. See database.h. */
#include "stores/sql/server/database.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "stores/sql/server/admin/list.h"
#include "stores/sql/server/admin/sweep.h"
#include "stores/sql/server/client/opening.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/groups/sharing.h"
#include "stores/sql/server/locks/attempt.h"
#include "stores/sql/server/locks/detach.h"
#include "stores/sql/server/locks/poller.h"
#include "stores/sql/server/locks/release.h"
#include "stores/sql/server/locks/renew.h"
#include "stores/sql/server/locks/uncontended.h"

/* ---- Requests ---------------------------------------------------------------------------------------------------- */

static int check(hf__db *db, hf_request *request)
{
    hf__db_conn *conn;
    hf__batch    batch;
    int          status = hf__db_checkout_patient(db, request->deadline_us, &conn, &batch, &request->err);

    if (status != HF_OK)
        return status;
    status = db->check(db, conn, request);
    hf__db_checkin(db, conn, &batch);
    return status;
}

static int run_operation(hf_store *store, hf_request *request)
{
    hf__db *db = (hf__db *)store;

    switch (request->verb) {
    case HF_VERB_ATTEMPT:
        return hf__db_attempt(db, request);
    case HF_VERB_RELEASE:
        return hf__db_release(db, request);
    case HF_VERB_RENEW:
        return hf__db_renew(db, request);
    case HF_VERB_LIST:
        return hf__db_list(db, request);
    case HF_VERB_LIST_MARKS:
        return hf__db_list_marks(db, request);
    case HF_VERB_DETACH:
        return hf__db_detach(db, request);
    case HF_VERB_ATTACH:
        return hf__db_attach(db, request);
    case HF_VERB_BREAK:
        return hf__db_break(db, request);
    case HF_VERB_CHECK:
        return check(db, request);
    default:
        return hf__fail(&request->err, HF_EUNSUPPORTED, "the %s store does not support operation %d",
                        db->base.ops->scheme, request->verb);
    }
}

void hf__db_begin(hf_store *store, hf_request *request)
{
    hf__db *db = (hf__db *)store;

    request->verdict = (hf_verdict){.answer = HF_REFUSED};
    if (request->driven || !hf__sharing_begin(db, request))
        hf__executor_begin(&db->executor, request);
}

void hf__db_drive(hf_store *store, hf_request *request)
{
    hf__db *db = (hf__db *)store;

    if (!request->driven || !hf__sharing_drive(db, request))
        hf__executor_drive(&db->executor, request);
}

/* The attempt has already registered the waiter, so no notification was missed. Only the listener is updated. */
void hf__db_watch(hf_store *store, hf_claim *claim, bool dozes)
{
    hf__db *db = (hf__db *)store;

    (void)claim;
    (void)dozes;
    if (db->notifier != NULL)
        db->notifier->update(db);
}

void hf__db_unwatch(hf_store *store, hf_claim *claim)
{
    hf__db *db = (hf__db *)store;

    hf__db_waiters_remove(&db->waiters, db->base.env, &claim->id);
    if (db->notifier != NULL)
        db->notifier->update(db);
}

/* ---- Opening and closing ----------------------------------------------------------------------------------------- */

static int make_tables(hf__db *db, hf__db_conn *conn, int64_t deadline_us, hf_error *err)
{
    hf__batch batch;
    hf__reply reply = {.row = NULL};
    int       status;

    hf__batch_init(&batch, db->driver->dialect, false);
    hf__batch_add_text(&batch, db->driver->dialect->schema);
    status = hf__db_round_trip(db, conn, &batch, deadline_us, &reply, err);
    if (status == HF_OK) { /* the view is optional: the user may lack the privilege to create it */
        reply = (hf__reply){.row = NULL};
        hf__batch_clear(&batch);
        hf__batch_add_text(&batch, db->driver->dialect->view);
        (void)hf__db_round_trip(db, conn, &batch, deadline_us, &reply, NULL);
    }
    hf__batch_free(&batch);
    return status;
}

#define SCHEMA_VERSION "1"

static int check_version(const hf__db *db, const char *version, hf_error *err)
{
    if (strcmp(version, SCHEMA_VERSION) == 0)
        return HF_OK;
    if (version[0] == '\0')
        return hf__fail(err, HF_EREFUSED,
                        "the lock database %s: the table holdfast_meta is empty; run the statements of "
                        "`holdfast schema` again",
                        db->url);
    return hf__fail(err, HF_EREFUSED, "the lock database %s: its tables have version %.20s, this library knows %s",
                    db->url, version, SCHEMA_VERSION);
}

static const char version_query[] = "SELECT version FROM holdfast_meta WHERE id = 1";

static int prepare_tables(hf__db *db, hf__db_conn *conn, int64_t deadline_us, hf_error *err)
{
    char version[32];
    int  status = hf__db_query(db, conn, version_query, version, sizeof version, deadline_us, err);

    bool absent = status == HF_OK ? version[0] == '\0' : conn->error_class == HF__ERROR_NO_TABLE;
    if (absent && db->create) {
        status = make_tables(db, conn, deadline_us, err);
        if (status == HF_OK)
            status = hf__db_query(db, conn, version_query, version, sizeof version, deadline_us, err);
    }
    return status == HF_OK ? check_version(db, version, err) : status;
}

static bool on_open_row(void *arg, const hf__sql_value *columns, int count)
{
    enum { VERSION, NOW, BACKLOG, DESCRIPTION, COLUMNS };
    hf__db *db = arg;

    if (count != COLUMNS || columns[VERSION].len != strlen(SCHEMA_VERSION) ||
        memcmp(columns[VERSION].bytes, SCHEMA_VERSION, columns[VERSION].len) != 0)
        return true;
    hf__db_record_clock(db, hf__sql_time_read(&columns[NOW]));
    if (columns[BACKLOG].number != 0)
        hf__db_sweeper_note_backlog(db);
    snprintf(db->description, sizeof db->description, "%.*s", (int)columns[DESCRIPTION].len,
             (const char *)columns[DESCRIPTION].bytes);
    return true;
}

/* One round trip is enough if the tables exist in this version. Otherwise they are examined, and perhaps created. */
static int read_database(hf__db *db, hf__db_conn *conn, hf__batch *batch, int64_t deadline_us, hf_error *err)
{
    hf__reply reply = {.row = on_open_row, .arg = db};
    hf_error  failure;
    int       status;

    hf__batch_add(batch, HF__DB_OPEN, NULL, 0);
    status = hf__db_round_trip(db, conn, batch, deadline_us, &reply, &failure);
    if (status == HF_OK && db->description[0] != '\0')
        return HF_OK;
    if (status != HF_OK && (status != HF_EREFUSED || !conn->open)) {
        if (err != NULL)
            *err = failure;
        return status;
    }
    status = prepare_tables(db, conn, deadline_us, err);
    return status == HF_OK ? hf__db_round_trip(db, conn, batch, deadline_us, &reply, err) : status;
}

static int connect_and_prepare(hf__db *db, hf_error *err)
{
    int64_t      deadline_us = hf__db_deadline(db);
    hf__db_conn *conn;
    hf__batch    batch;
    int          status = hf__db_checkout_patient(db, deadline_us, &conn, &batch, err);

    if (status != HF_OK)
        return status;
    if (db->find_tables != NULL)
        status = db->find_tables(db, conn, deadline_us, err);
    if (status == HF_OK)
        status = read_database(db, conn, &batch, deadline_us, err);
    hf__db_checkin(db, conn, &batch);
    return status;
}

int hf__db_open(hf__db *db, hf_error *err)
{
    int status;

    /* The other half of the connections is left to renewals, groups and callers of drive(). */
    hf__executor_init(&db->executor, &db->base, run_operation, (size_t)(db->connections + 1) / 2);
    hf__sharing_init(db);
    hf__db_sweeper_init(db);
    pthread_mutex_init(&db->idle_names_mutex, NULL);
    hf__db_waiters_init(&db->waiters);
    hf__db_poller_init(db);
    db->closing = HF__WAKEUP_CLOSED;
    status = hf__pool_init(&db->pool, db->driver, db->connections)
                 ? HF_OK
                 : hf__fail(err, HF_EEXHAUSTED, "out of memory for connections");
    if (status == HF_OK && !hf__wakeup_open(&db->closing))
        status = hf__fail_sys(err, HF_EEXHAUSTED, errno, "no descriptor for the store");
    if (status == HF_OK)
        status = connect_and_prepare(db, err);
    if (status != HF_OK)
        hf__db_close(db);
    return status;
}

int hf__db_start(hf__db *db, hf_error *err)
{
    return hf__loop_start(&db->sweeper, "hf-db-sweeper") == 0
               ? HF_OK
               : hf__fail(err, HF_EEXHAUSTED, "no thread could be started for the store");
}

/* Stops the threads first, because they use everything else. */
void hf__db_close(hf__db *db)
{
    hf__wakeup_set(&db->closing);
    hf__loop_finish(&db->sweeper);
    hf__sharing_stop(db);
    hf__executor_finish(&db->executor);
    hf__db_poller_finish(db);
    hf__sharing_finish(db);
    if (db->notifier != NULL)
        db->notifier->close(db);
    hf__db_openings_finish(db);
    hf__pool_finish(&db->pool);
    hf__wakeup_close(&db->closing);
    hf__db_waiters_finish(&db->waiters);
    hf__db_idle_names_free(db);
}
