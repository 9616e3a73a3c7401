/* SPDX-License-Identifier: MIT */
/*
 * The rows of holdfast_mark.
 *
 * The column group `mark` is: name id digest done tries fence left_us result_len holder. Statements return only
 * unexpired marks.
 */
#ifndef HF_STORES_SQL_MARK_H
#define HF_STORES_SQL_MARK_H

#include "stores/shared/mark_rule.h"
#include "stores/sql/queue/row.h"

#define HF__SQL_MARK_COLUMNS (8 + HF__SQL_HOLDER_COLUMNS)

/* Reads a row with the columns `mark` or `mark result`. The mark points into them. Returns false for any other row. */
bool hf__sql_mark_read(hf__stored_mark *mark, const hf__sql_value *columns, int count);

/* The mark of one name, as a statement has returned it. Zeroed, there is none. */
typedef struct hf__sql_mark {
    hf__stored_mark *found; /* a copy with its result, but without its name */
    bool             failed;
} hf__sql_mark;

/* An hf__sql_row_fn that keeps the first row of a mark. */
bool hf__sql_mark_row(void *mark, const hf__sql_value *columns, int count);
void hf__sql_mark_clear(void *mark);

/* Returns HF_EEXHAUSTED if the row was dropped for lack of memory. */
[[nodiscard]] int hf__sql_mark_status(const hf__sql_mark *mark, hf_error *err);

/* The argument group `outcome` of a statement that writes a mark: name id digest done lifetime_us result. Only a
 * release with `complete` makes the mark done. */
#define HF__SQL_OUTCOME_ARGS 6
void hf__sql_outcome_args(const hf_request *request, hf__sql_value args[HF__SQL_OUTCOME_ARGS]);

#endif
