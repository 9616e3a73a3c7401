/* SPDX-License-Identifier: MIT */
/* The marks of a lock table (contracts 15 to 18). All functions run under the table's mutex. */
#ifndef HF_STORES_MEMORY_MARKS_H
#define HF_STORES_MEMORY_MARKS_H

#include <holdfast/store.h>

#include "base/heap.h"
#include "base/table.h"
#include "stores/shared/mark_rule.h"

typedef struct mark_row {
    hf__timer       expiry; /* first, so that a timer is also its row */
    UT_hash_handle  hh;
    hf__stored_mark mark;
    char            bytes[]; /* the name, then the result */
} mark_row;

typedef struct mark_table {
    mark_row *by_name;
    hf__heap  by_expiry;
} mark_table;

/* Call before any other function, so that none of them meets an expired mark. */
void hf__mark_table_expire(mark_table *marks, int64_t now_us);

mark_row *hf__mark_table_find(mark_table *marks, const char *name, size_t len);
void      hf__mark_table_remove(mark_table *marks, mark_row *row);

/* These return a mark with the time that it has left. The second returns NULL if the claim has no `once`, or its name
 * has no mark. */
const hf__stored_mark *hf__mark_row_read(mark_row *row, int64_t now_us);
const hf__stored_mark *hf__mark_table_read(mark_table *marks, const hf_claim *claim, int64_t now_us);

/* Records a grant (contract 16) or a `complete` (17). Fails the request and returns false if out of memory. */
bool hf__mark_table_write(mark_table *marks, hf_request *request, const hf_holder *holder, int64_t now_us);

/* Contract 23. `holder` is NULL unless the claim is granted. Fails like hf__mark_table_write(). */
bool hf__mark_table_end_try(mark_table *marks, hf_request *release, const hf_holder *holder, int64_t now_us);

#endif
