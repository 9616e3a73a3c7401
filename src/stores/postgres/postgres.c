/* SPDX-License-Identifier: MIT */
/* The postgresql: store, which runs stores/database on PostgreSQL. Waiters are notified, or poll. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "stores/postgres/check.h"
#include "stores/postgres/state.h"
#include "stores/shared/database/database.h"

extern const hf_store_ops hf__postgresql_ops, hf__postgres_ops;

/* Each role may find the tables in its own schema, so the URL alone does not identify the locks. This adds the
 * schema to the reported URL, except behind a pooler, which would not pass the option on. */
static int set_schema(hf__postgres *store, const char *schema, bool pooled, hf_error *err)
{
    const char *url = store->target.url;
    bool        shown = strcmp(schema, "public") != 0 && !pooled && !hf__pg_target_has_schema(&store->target) &&
                 schema[strspn(schema, "abcdefghijklmnopqrstuvwxyz0123456789_")] == '\0';

    snprintf(store->schema, sizeof store->schema, "%s", schema);
    if (asprintf(&store->where, "%s%s%s%s", url,
                 !shown                     ? ""
                 : strchr(url, '?') != NULL ? "&"
                                            : "?",
                 shown ? "options=-csearch_path%3D" : "", shown ? schema : "") < 0) {
        store->where = NULL;
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a store URL");
    }
    return HF_OK;
}

/* The description has the encoding and the tables' schema. Unless the encoding is UTF-8, notes are reduced to ASCII. No
 * other thread uses the connection yet. */
static int apply_description(hf__postgres *store, hf_error *err)
{
    hf__db     *db = &store->db;
    const char *schema = db->description + strcspn(db->description, " ");

    schema += schema[0] == ' ';
    db->ascii = strncmp(db->description, "UTF8 ", 5) != 0;
    db->is_pooled = ((const hf__pg_conn *)db->pool.conns[0].native)->pooled;
    return set_schema(store, schema, db->is_pooled, err);
}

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
    db->check = hf__postgres_check;
    db->notifier_state = &store->listener;
    db->has_notify = true;
    status = hf__db_open(db, err);
    if (status == HF_OK) {
        if (!hf__pg_listener_init(&store->listener, db))
            status = hf__fail_sys(err, HF_EEXHAUSTED, errno, "no descriptor for the store");
        else
            db->notifier = &hf__postgres_notifier;
        if (status == HF_OK)
            status = apply_description(store, err);
        if (status == HF_OK)
            status = hf__db_start(db, err);
        if (status != HF_OK)
            hf__db_close(db);
    }
    if (status != HF_OK) {
        hf__pg_target_close(&store->target);
        free(store->where);
    }
    return status;
}

static const char *postgres_where(hf_store *base)
{
    return ((hf__postgres *)base)->where;
}

static void postgres_close(hf_store *base)
{
    hf__postgres *store = (hf__postgres *)base;

    hf__db_close(&store->db);
    hf__pg_target_close(&store->target);
    free(store->where);
}

#define POSTGRES_OPS(name)                                                                                             \
    {                                                                                                                  \
        .abi = HF_STORE_ABI, .scheme = (name), .size = sizeof(hf__postgres), .caps = HF__DB_CAPS,                      \
        .open = postgres_open, .close = postgres_close, .begin = hf__db_begin, .drive = hf__db_drive,                  \
        .watch = hf__db_watch, .unwatch = hf__db_unwatch, .clock_us = hf__db_clock_us, .where = postgres_where,        \
    }

/* libpq accepts both schemes. */
const hf_store_ops hf__postgresql_ops = POSTGRES_OPS("postgresql");
const hf_store_ops hf__postgres_ops = POSTGRES_OPS("postgres");
