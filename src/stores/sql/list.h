/* SPDX-License-Identifier: MIT */
/*
 * The result of a list operation. The claims are read into memory first, so that the caller's callback runs without a
 * connection or a transaction held.
 */
#ifndef HF_STORES_SQL_LIST_H
#define HF_STORES_SQL_LIST_H

#include "stores/sql/row.h"

typedef struct hf__sql_list_item {
    hf__place place;
    hf_holder holder;
    char     *name;
    size_t    name_len;
} hf__sql_list_item;

typedef struct hf__sql_list {
    hf__sql_list_item *items;
    size_t             count;
    size_t             capacity;
    int64_t            now_us; /* the store's clock after the last row */
    bool               failed;
} hf__sql_list;

/* Returns an empty list, or NULL if out of memory. */
hf__sql_list *hf__sql_list_new(void);
void          hf__sql_list_free(hf__sql_list *list);

/* An hf__sql_row_fn that appends a row with the columns `place holder name`. */
bool hf__sql_list_row(void *list, const hf__sql_value *columns, int count);

/* Discards the rows, before a retry. */
void hf__sql_list_restart(void *list);

/* Returns HF_EEXHAUSTED if a row was dropped for lack of memory. */
int hf__sql_list_status(const hf__sql_list *list, hf_error *err);

/* Calls request->each for the claims that are not flagged as gone. */
void hf__sql_list_report(const hf__sql_list *list, hf_request *request);

#endif
