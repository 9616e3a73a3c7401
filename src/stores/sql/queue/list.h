/* SPDX-License-Identifier: MIT */
/* Turns rows into the items of a listing. */
#ifndef HF_STORES_SQL_LIST_H
#define HF_STORES_SQL_LIST_H

#include "stores/shared/listing.h"
#include "stores/sql/queue/row.h"

#define HF__SQL_LIST_COLUMNS (HF__SQL_PLACE_COLUMNS + HF__SQL_HOLDER_COLUMNS + 1)

/* Add a row with the columns `place holder name`, or `mark`. They ignore a row that lacks columns, and return false if
 * memory has run out. */
bool hf__sql_list_claim(hf__listing *listing, const hf__sql_value *columns, int count);
bool hf__sql_list_mark(hf__listing *listing, const hf__sql_value *columns, int count);

/* Completes the claims. Read `now_us` after the last row, or the time left of a fresh renewal is overstated. */
void hf__sql_list_complete(hf__listing *listing, int64_t now_us);

#endif
