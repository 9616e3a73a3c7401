/* SPDX-License-Identifier: MIT */
/* The core's side of a listing. It drops the names that a store need not drop, and gives each page a deadline. */
#ifndef HF_CORE_SCAN_H
#define HF_CORE_SCAN_H

#include <holdfast.h>

/* One scan may serve several requests. */
typedef struct hf__scan {
    hf_client      *client;
    const char     *prefix; /* contract 24 */
    hf_entry_fn    *each;   /* NULL: the scan lists marks */
    hf_mark_fn     *each_mark;
    hf_progress_fn *progress; /* may be NULL */
    void           *arg;
    bool            with_bounds; /* a mark that is not done keeps its bound of tries in result_len (contract 33) */

    int64_t examined;
    bool    stopped; /* a callback wants no more */
    bool    closed;  /* hf_close() has ended the scan */
} hf__scan;

/* Lists one name, or all if `name` is NULL. */
[[nodiscard]] int hf__scan_run(hf__scan *scan, const char *name, hf_error *err);

#endif
