/* SPDX-License-Identifier: MIT */
/* The postgresql: store, which runs stores/database on PostgreSQL. Waiters are notified, or poll. */
#include <errno.h>
#include <string.h>

#include "base/error.h"
#include "stores/sql/postgres/check.h"
#include "stores/sql/postgres/state.h"
#include "stores/sql/postgres/tables.h"
#include "stores/sql/server/database.h"

extern const hf_store_ops hf__postgresql_ops, hf__postgres_ops;

static int postgres_open(hf_store *base, const hf_url *url, hf_error *err)
{
    hf__postgres *store = (hf__postgres *)base;
    hf__db       *db = &store->db;
    int           status = hf__pg_target_open(&store->target, url, HF__PG_FOR_LOCKS, base->env->server_timeout_ms, err);

    if (status != HF_OK)
        return status;
    db->driver = &hf__postgres_driver;
    db->target = &store->target;
    db->url = store->target.url;
    db->create = store->target.create;
    db->connections = store->target.connections;
    db->find_tables = hf__pg_find_tables;
    db->check = hf__postgres_check;
    db->notifier_state = &store->listener;
    db->has_notify = true;
    status = hf__db_open(db, err);
    if (status == HF_OK) {
        if (!hf__pg_listener_init(&store->listener, db))
            status = hf__fail_sys(err, HF_EEXHAUSTED, errno, "no descriptor for the store");
        else
            db->notifier = &hf__postgres_notifier;
        db->ascii = strcmp(db->description, "UTF8") != 0; /* notes are then reduced to ASCII */
        db->is_pooled = ((const hf__pg_conn *)db->pool.conns[0].native)->pooled;
        if (status == HF_OK)
            status = hf__db_start(db, err);
        if (status != HF_OK)
            hf__db_close(db);
    }
    if (status != HF_OK)
        hf__pg_target_close(&store->target);
    return status;
}

static void postgres_close(hf_store *base)
{
    hf__postgres *store = (hf__postgres *)base;

    hf__db_close(&store->db);
    hf__pg_target_close(&store->target);
}

#define POSTGRES_OPS(name)                                                                                             \
    {                                                                                                                  \
        .abi = HF_STORE_ABI,                                                                                           \
        .scheme = (name),                                                                                              \
        .size = sizeof(hf__postgres),                                                                                  \
        .caps = HF__DB_CAPS,                                                                                           \
        .open = postgres_open,                                                                                         \
        .close = postgres_close,                                                                                       \
        .begin = hf__db_begin,                                                                                         \
        .drive = hf__db_drive,                                                                                         \
        .watch = hf__db_watch,                                                                                         \
        .unwatch = hf__db_unwatch,                                                                                     \
        .clock_us = hf__db_clock_us,                                                                                   \
    }

/* libpq accepts both schemes. */
const hf_store_ops hf__postgresql_ops = POSTGRES_OPS("postgresql");
const hf_store_ops hf__postgres_ops = POSTGRES_OPS("postgres");
