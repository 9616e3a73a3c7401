/* SPDX-License-Identifier: MIT */
/*
 * Lets a waiter stay in a long queue without reading it (contract 34).
 *
 * A refusal notes a *span*: a few adjacent claims ahead that suffice to block the waiter. No claim can join inside a
 * span, and no weight grows. So if the span weighs the same later, the waiter is still blocked and has the same
 * predecessor, and whatever was to wake it still will.
 */
#ifndef HF_STORES_DATABASE_STAY_H
#define HF_STORES_DATABASE_STAY_H

#include "stores/sql/server/client/state.h"

#define HF__DB_SPAN_COLUMNS 5 /* no other result of an attempt has this many */

typedef struct hf__db_stay {
    hf__db_span span;
    int64_t     weight, first_end_us, own_end_us, now_us; /* the result of HF__DB_SPAN */
} hf__db_stay;

/* Returns the span that ends with `pred`. Its weight is 0 if the waiter must watch the holders. `pred` may be NULL. */
hf__db_span hf__db_span_before(const hf__queue *queue, const hf__place *place, const hf__place *pred);

/* Returns whether the attempt may try to stay. */
bool hf__db_stay_begin(hf__db *db, const hf_request *request, hf__db_stay *stay);

/* Adds HF__DB_SPAN, which must follow the renewal of the claim. `number` becomes the first column of its result. */
void hf__db_stay_add(hf__batch *batch, const hf__db_stay *stay, const hf_claim *claim, int64_t number);
void hf__db_stay_row(hf__db_stay *stay, const hf__sql_value *columns, int count);

/* Whether the span is unchanged and unexpired. */
bool hf__db_stay_is_blocked(const hf__db_stay *stay);

#endif
