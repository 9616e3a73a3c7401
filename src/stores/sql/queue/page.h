/* SPDX-License-Identifier: MIT */
/*
 * The pages of a listing of all names. A page is a range of names. One statement finds its end in the primary key, and
 * another reads its rows. So a page holds whole names, and its cost is bounded even if no row in it is wanted.
 */
#ifndef HF_STORES_SQL_PAGE_H
#define HF_STORES_SQL_PAGE_H

#include "stores/shared/listing.h"
#include "stores/sql/queue/row.h"

#define HF__SQL_PAGE_ROWS 5000
#define HF__SQL_RANGE_ARGS 2
#define HF__SQL_BOUNDS_ARGS 3

typedef struct hf__sql_bound {
    unsigned char bytes[HF_NAME_MAX + 1];
    size_t        len;
} hf__sql_bound;

/* The page has the names that are at least `from` and below `to`. The listing ends before `end`. */
typedef struct hf__sql_page {
    hf__sql_bound from, to, end;
} hf__sql_page;

/* The first page. Each page reaches to the end of the listing, until hf__sql_page_end_at() shortens it. */
void hf__sql_page_init(hf__sql_page *page, const hf_request *request);

/* `bounds`, for the statement that finds the page's last name: from, to, and the number of rows to skip. */
void hf__sql_page_bounds(const hf__sql_page *page, hf__sql_value args[HF__SQL_BOUNDS_ARGS]);

/* Receives the row of that statement. */
bool hf__sql_page_end_at(void *page, const hf__sql_value *columns, int count);

/* `range`, for the statement that reads the page: from and to. */
void hf__sql_page_range(const hf__sql_page *page, hf__sql_value args[HF__SQL_RANGE_ARGS]);

/* Moves on to the next page. Returns false if there is none, or if the caller wants no more. */
bool hf__sql_page_next(hf__sql_page *page, hf__listing *listing, hf_request *request);

#endif
