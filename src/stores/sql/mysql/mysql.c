/* SPDX-License-Identifier: MIT */
/* The mysql: store, which runs stores/database on MySQL 8 or MariaDB. Waiters block on named locks, or poll. */
#include <string.h>

#include "base/error.h"
#include "stores/sql/mysql/check.h"
#include "stores/sql/mysql/named_lock_notify.h"
#include "stores/sql/server/database.h"

typedef struct hf__mysql {
    hf__db        db;
    hf__my_target target;
    hf__my_notify notify;
} hf__mysql;

extern const hf_store_ops hf__mysql_ops;

/* Names are bytes. A column that was altered to a text type would treat "Job" and "job " as "job". The description has
 * the session's id, and then the collations. */
static int check_names(const hf__db *db, hf_error *err)
{
    const char *collations = db->description + strspn(db->description, "0123456789 ");

    if (strcmp(collations, "binary,binary") == 0)
        return HF_OK;
    return hf__fail(err, HF_EREFUSED,
                    "the lock database %s: the column `name` of holdfast_claim or holdfast_lock does not compare "
                    "byte by byte (%s), so that different names are one lock; make it VARBINARY(1024) NOT NULL",
                    db->url, collations);
}

static int mysql_store_open(hf_store *base, const hf_url *url, hf_error *err)
{
    hf__mysql *store = (hf__mysql *)base;
    hf__db    *db = &store->db;
    int        status = hf__my_target_open(&store->target, url, err);

    if (status != HF_OK)
        return status;
    db->driver = &hf__mysql_driver;
    db->target = &store->target;
    db->url = store->target.url;
    db->create = store->target.create;
    db->connections = store->target.connections;
    db->check = hf__mysql_check;
    db->notifier_state = &store->notify;
    status = hf__db_open(db, err);
    if (status == HF_OK) {
        status = check_names(db, err);
        if (status == HF_OK) {
            status = hf__my_notify_probe(&store->notify, db, hf__db_deadline(db), err);
            db->notifier = &hf__mysql_notifier;
        }
        if (status == HF_OK)
            status = hf__db_start(db, err);
        if (status != HF_OK)
            hf__db_close(db);
    }
    if (status != HF_OK)
        hf__my_target_close(&store->target);
    return status;
}

static void mysql_store_close(hf_store *base)
{
    hf__mysql *store = (hf__mysql *)base;

    hf__db_close(&store->db);
    hf__my_target_close(&store->target);
}

const hf_store_ops hf__mysql_ops = {
    .abi = HF_STORE_ABI,
    .scheme = "mysql",
    .size = sizeof(hf__mysql),
    .caps = HF__DB_CAPS,
    .open = mysql_store_open,
    .close = mysql_store_close,
    .begin = hf__db_begin,
    .drive = hf__db_drive,
    .watch = hf__db_watch,
    .unwatch = hf__db_unwatch,
    .clock_us = hf__db_clock_us,
};
