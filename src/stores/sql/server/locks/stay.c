/* SPDX-License-Identifier: MIT */
/* See stay.h. */
#include "stores/sql/server/locks/stay.h"

#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/driver/statements.h"

enum { COLUMN_WEIGHT = 1, COLUMN_FIRST_END, COLUMN_OWN_END, COLUMN_NOW };

/* A reader needs only the writer ahead. Any other span exceeds the capacity, which proves that `pred` still waits. */
hf__db_span hf__db_span_before(const hf__queue *queue, const hf__place *place, const hf__place *pred)
{
    int64_t room = place->mode == HF_MODE_SHARED ? place->capacity - place->weight : place->capacity, weight = 0;

    for (size_t i = pred != NULL ? (size_t)(pred - queue->places) + 1 : 0; i > 0; i--) {
        weight += queue->places[i - 1].weight;
        if (weight > room)
            return (hf__db_span){.first = queue->places[i - 1].ticket, .last = pred->ticket, .weight = weight};
    }
    return (hf__db_span){.weight = 0};
}

bool hf__db_stay_begin(hf__db *db, const hf_request *request, hf__db_stay *stay)
{
    const hf__db_waiter *waiter;

    if (!request->attempt.may_stay || request->claim->cookie == 0)
        return false;
    pthread_mutex_lock(&db->waiters.mutex);
    waiter = hf__db_waiters_find(&db->waiters, &request->claim->id);
    stay->span = waiter != NULL ? waiter->span : (hf__db_span){.weight = 0};
    pthread_mutex_unlock(&db->waiters.mutex);
    return stay->span.weight > 0;
}

void hf__db_stay_add(hf__batch *batch, const hf__db_stay *stay, const hf_claim *claim, int64_t number)
{
    hf__sql_value args[] = {HF__BYTES(claim->name, claim->name_len),
                            HF__NUMBER(hf__cookie_ticket(claim->cookie)),
                            HF__BYTES(claim->id.bytes, sizeof claim->id.bytes),
                            HF__NUMBER(stay->span.first),
                            HF__NUMBER(stay->span.last),
                            HF__NUMBER(number)};

    hf__batch_add(batch, HF__DB_SPAN, args, sizeof args / sizeof args[0]);
}

void hf__db_stay_row(hf__db_stay *stay, const hf__sql_value *columns, int count)
{
    if (count != HF__DB_SPAN_COLUMNS)
        return;
    stay->weight = columns[COLUMN_WEIGHT].number;
    stay->first_end_us = hf__sql_time_read(&columns[COLUMN_FIRST_END]);
    stay->own_end_us = hf__sql_time_read(&columns[COLUMN_OWN_END]);
    stay->now_us = hf__sql_time_read(&columns[COLUMN_NOW]);
}

bool hf__db_stay_is_blocked(const hf__db_stay *stay)
{
    return stay->weight == stay->span.weight && stay->first_end_us > stay->now_us;
}
