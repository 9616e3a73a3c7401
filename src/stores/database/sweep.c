/* SPDX-License-Identifier: MIT */
/*
 * The sweep deletes expired claims that no attempt has removed, and the rows of long-unused names. One client sweeps
 * at a time. It raises the ticket floor first, so the tickets of a recreated row stay above the old ones.
 */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "stores/database/database.h"

#define ROWS_MAX 500 /* rows of each table per round */
#define ROUNDS 20

typedef struct row {
    char   *name;
    size_t  len;
    int64_t ticket;
} row;

typedef struct rows {
    row    list[ROWS_MAX];
    size_t count;
    bool   failed;
} rows;

static bool on_row(void *arg, const hf__sql_value *columns, int count)
{
    rows *r = arg;
    row  *at = &r->list[r->count];

    if (r->count == ROWS_MAX || r->failed)
        return true;
    at->len = columns[0].len;
    at->ticket = count > 1 ? hf__sql_time_read(&columns[1]) : 0;
    at->name = malloc(at->len + 1);
    r->failed = at->name == NULL;
    if (r->failed)
        return true;
    memcpy(at->name, columns[0].bytes, at->len);
    r->count++;
    return true;
}

static void rows_clear(void *arg)
{
    rows *r = arg;

    for (size_t i = 0; i < r->count; i++)
        free(r->list[i].name);
    r->count = 0;
    r->failed = false;
}

typedef struct sweep_state {
    hf__db   *db;
    hf__slot *slot;
    hf__batch batch;
    int64_t   deadline_us;
    hf_error *err;
    rows      found;
} sweep_state;

static int round_trip(sweep_state *s, hf__reply *reply)
{
    return hf__db_round_trip(s->db, s->slot, &s->batch, s->deadline_us, reply, s->err);
}

static int find(sweep_state *s, int statement, const hf__sql_value *args, int count)
{
    hf__reply reply = {.row = on_row, .arg = &s->found, .restart = rows_clear};
    int       status;

    rows_clear(&s->found);
    hf__batch_clear(&s->batch);
    hf__batch_add(&s->batch, statement, args, count);
    status = round_trip(s, &reply);
    if (status == HF_OK && s->found.failed)
        return hf__fail(s->err, HF_EEXHAUSTED, "out of memory for a sweep");
    return status;
}

/* Deletes each row by its key and rechecks the condition, so that the sweep holds no row that is in use. */
static int remove_found(sweep_state *s, int statement, const int64_t *before)
{
    hf__reply reply = {.row = NULL};

    if (s->found.count == 0)
        return HF_OK;
    hf__batch_clear(&s->batch);
    for (size_t i = 0; i < s->found.count; i++) {
        const row    *at = &s->found.list[i];
        hf__sql_value args[] = {HF__BYTES(at->name, at->len), HF__NUMBER(before != NULL ? *before : at->ticket)};
        hf__batch_add(&s->batch, statement, args, 2);
    }
    return round_trip(s, &reply);
}

static bool on_clock_row(void *arg, const hf__sql_value *columns, int count)
{
    (void)count;
    *(int64_t *)arg = hf__sql_time_read(&columns[0]);
    return true;
}

/* Sets *ours if a sweep is due and this client has won it. *cutoff_us is the new floor. */
static int begin_sweep(sweep_state *s, int64_t older_us, int64_t interval_us, int64_t *cutoff_us, bool *won)
{
    int64_t   now_us = 0, changed[1] = {0};
    hf__reply clock = {.row = on_clock_row, .arg = &now_us}, turn = {.changed = changed, .capacity = 1};
    int       status;

    hf__batch_clear(&s->batch);
    hf__batch_add(&s->batch, HF__DB_CLOCK, NULL, 0);
    status = round_trip(s, &clock);
    if (status != HF_OK)
        return status;
    *cutoff_us = now_us - older_us;
    hf__sql_value args[] = {HF__NUMBER(now_us), HF__NUMBER(*cutoff_us), HF__NUMBER(interval_us)};
    hf__batch_clear(&s->batch);
    hf__batch_add(&s->batch, HF__DB_BEGIN_SWEEP, args, 3);
    status = round_trip(s, &turn);
    *won = changed[0] > 0;
    return status;
}

static int sweep_both(sweep_state *s, int64_t cutoff_us)
{
    hf__sql_value max = HF__NUMBER(ROWS_MAX), idle[] = {HF__NUMBER(cutoff_us), HF__NUMBER(ROWS_MAX)};
    int           status;

    for (int round = 0; round < ROUNDS; round++) {
        size_t found;
        status = find(s, HF__DB_EXPIRED, &max, 1);
        if (status == HF_OK)
            status = remove_found(s, HF__DB_DROP, NULL);
        found = s->found.count;
        if (status == HF_OK)
            status = find(s, HF__DB_IDLE, idle, 2);
        if (status == HF_OK)
            status = remove_found(s, HF__DB_DELETE_ROW, &cutoff_us);
        if (status != HF_OK || (found < ROWS_MAX && s->found.count < ROWS_MAX))
            return status;
    }
    return HF_OK;
}

int hf__db_sweep(hf__db *db, hf__slot *slot, int64_t older_us, int64_t interval_us, int64_t deadline_us, hf_error *err)
{
    sweep_state *s = calloc(1, sizeof *s);
    int64_t      cutoff_us;
    bool         won = false;
    int          status;

    if (s == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a sweep");
    *s = (sweep_state){.db = db, .slot = slot, .deadline_us = deadline_us, .err = err};
    hf__batch_init(&s->batch, db->driver->dialect, db->ascii);
    status = begin_sweep(s, older_us, interval_us, &cutoff_us, &won);
    if (status == HF_OK && won)
        status = sweep_both(s, cutoff_us);
    rows_clear(&s->found);
    hf__batch_free(&s->batch);
    free(s);
    return status;
}
