/* SPDX-License-Identifier: MIT */
/* A write transaction on one name's queue: it reads the queue, changes it, and finds the waiters to wake. */
#include "stores/sqlite/transaction.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"

static int no_memory(hf_error *err)
{
    return hf__fail(err, HF_EEXHAUSTED, "out of memory while reading the claims of a name");
}

typedef struct loading {
    hf__queue *queue;
    bool       failed;
} loading;

static bool load_place(void *arg, const hf__sql_value *columns, int count)
{
    loading   *load = arg;
    hf__place *place;

    if (count < HF__SQL_PLACE_COLUMNS)
        return true;
    place = hf__queue_add(load->queue);
    if (place == NULL) {
        load->failed = true;
        return false;
    }
    hf__sql_place_read(place, columns);
    return true;
}

int hf__sql_run(hf__sql *sql, int statement, const hf__sql_value *args, int count)
{
    sql->dirty = true;
    return sql->ops->run(sql->conn, statement, args, count, NULL, NULL, NULL, sql->err);
}

int hf__sql_remove(hf__sql *sql, hf__place *place)
{
    hf__sql_value args[] = {HF__BYTES(sql->name, sql->name_len), HF__NUMBER(place->ticket)};

    place->gone = true;
    return hf__sql_run(sql, HF__SQL_DELETE, args, 2);
}

static int remove_expired(hf__sql *sql)
{
    int status = HF_OK;

    for (size_t i = 0; i < sql->queue.count && status == HF_OK; i++) {
        if (sql->queue.places[i].expires_us <= sql->now_us)
            status = hf__sql_remove(sql, &sql->queue.places[i]);
    }
    return status;
}

static int read_queue(hf__sql *sql)
{
    hf__sql_value args[] = {HF__BYTES(sql->name, sql->name_len)};
    loading       load = {.queue = &sql->queue};
    int           status;

    sql->queue.count = 0;
    status = sql->ops->run(sql->conn, HF__SQL_QUEUE, args, 1, load_place, &load, NULL, sql->err);
    if (status == HF_OK && load.failed)
        status = no_memory(sql->err);
    return status;
}

int hf__sql_enter(hf__sql *sql, const char *name, size_t len, int64_t deadline_us, hf__sql_bells *bells, hf_error *err)
{
    int status;

    sql->name = name;
    sql->name_len = len;
    sql->dirty = false;
    sql->bells = bells;
    sql->err = err;
    bells->count = 0;
    status = sql->ops->begin(sql->conn, true, deadline_us, err);
    if (status != HF_OK)
        return status;
    status = sql->ops->now(sql->conn, &sql->now_us, err);
    if (status == HF_OK)
        status = read_queue(sql);
    if (status == HF_OK)
        status = remove_expired(sql);
    return status == HF_OK ? HF_OK : hf__sql_abandon(sql, status);
}

int hf__sql_abandon(hf__sql *sql, int status)
{
    sql->ops->rollback(sql->conn);
    sql->bells->count = 0;
    return status;
}

/* If memory runs out, the wake is dropped. The waiter then retries on its timer. */
bool hf__sql_bell_note(void *arg, hf__place *place)
{
    hf__sql_bells *bells = arg;

    if (bells->count == bells->room) {
        size_t        room = bells->room > 0 ? 2 * bells->room : 8;
        hf__sql_bell *list = realloc(bells->list, room * sizeof *list);
        if (list == NULL)
            return false;
        bells->list = list;
        bells->room = room;
    }
    bells->list[bells->count++] = (hf__sql_bell){place->life, place->id};
    return true;
}

int hf__sql_leave(hf__sql *sql)
{
    int status;

    if (!sql->dirty)
        return hf__sql_abandon(sql, HF_OK);
    hf__queue_to_wake(&sql->queue, hf__sql_bell_note, sql->bells);
    status = sql->ops->commit(sql->conn, sql->err);
    return status == HF_OK ? HF_OK : hf__sql_abandon(sql, status);
}

typedef struct burial {
    hf__sql *sql;
    int      status;
    bool     found;
} burial;

static bool bury_one(void *arg, hf__place *place)
{
    burial  *b = arg;
    hf__sql *sql = b->sql;

    if (place->life.inode == 0 || sql->hooks->alive(sql->owner, &place->life) != HF__DEAD)
        return true;
    b->found = true;
    b->status = hf__sql_remove(sql, place);
    return b->status == HF_OK;
}

int hf__sql_bury(hf__sql *sql, const hf__place *place, bool all)
{
    burial b = {.sql = sql};

    if (all) {
        for (size_t i = 0; i < sql->queue.count && b.status == HF_OK; i++) {
            if (!sql->queue.places[i].gone && &sql->queue.places[i] != place)
                bury_one(&b, &sql->queue.places[i]);
        }
        return b.status;
    }
    do {
        b.found = false;
        hf__queue_in_the_way(&sql->queue, place, bury_one, &b);
    } while (b.found && b.status == HF_OK && !(place != NULL && hf__queue_granted(&sql->queue, place)));
    return b.status;
}

int hf__sql_reap(hf__sql *sql, const char *name, size_t len, int64_t deadline_us, hf__sql_bells *bells, hf_error *err)
{
    int status = hf__sql_enter(sql, name, len, deadline_us, bells, err);

    if (status != HF_OK)
        return status;
    status = hf__sql_bury(sql, NULL, true);
    return status == HF_OK ? hf__sql_leave(sql) : hf__sql_abandon(sql, status);
}

void hf__sql_finish(hf__sql *sql)
{
    hf__queue_free(&sql->queue);
}
