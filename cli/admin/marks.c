/* SPDX-License-Identifier: MIT */
/* Lists marks, and formats them as JSON. */
#include "admin/marks.h"

#include <string.h>

#include "admin/cells.h"
#include "common/log.h"

static const struct table_column keys[] = {
    {"name", TABLE_TEXT},    {"name_hex", TABLE_TEXT},       {"state", TABLE_TEXT}, {"tries", TABLE_NUMBER},
    {"fence", TABLE_NUMBER}, {"result_bytes", TABLE_NUMBER}, HOLDER_KEYS,
};

int marks_outcome(int status, const hf_error *err)
{
    if (status == HF_EREFUSED)
        log_message("marks are not listed: %s", err->text);
    return status == HF_OK || status == HF_EREFUSED ? -1 : log_error(err);
}

void marks_begin_json(struct table *table)
{
    table_begin(table, "marks", keys, COUNT(keys), true);
}

void marks_add_json(struct table *table, const hf_mark *mark)
{
    char *cells[COUNT(keys)] = {
        cell_text(mark->name, mark->name_len, true),
        cell_name_hex(mark->name, mark->name_len),
        strdup(mark_state(mark)),
        cell_number(mark->tries),
        cell_positive(mark->fence),
        mark->done ? cell_number((int64_t)mark->result_len) : NULL,
    };

    cells_holder_json(cells + COUNT(keys) - HOLDER_CELLS, &mark->holder);
    table_row(table, cells);
}

const char *mark_state(const hf_mark *mark)
{
    return mark->done ? "done" : "tried";
}
