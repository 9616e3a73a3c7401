/* SPDX-License-Identifier: MIT */
/* The tables of `holdfast top`: which rows they have, in which order, and the text of their cells. */
#ifndef CLI_MONITOR_VIEW_H
#define CLI_MONITOR_VIEW_H

#include "common/table.h"
#include "monitor/inventory.h"
#include "monitor/options.h"

#define VIEW_COLUMNS 9

/* The table of all names, or the queue of one name. */
struct view {
    struct inventory inventory;
    char             filter[HF_NAME_MAX + 1];
    char             opened[HF_NAME_MAX + 1]; /* the name whose queue is shown; empty: all names */
    enum sort        sort;
    bool             reverse;

    /* Set by view_arrange(). */
    struct view_row *rows;
    size_t           count;
    struct usage     total; /* of the rows */
};

struct view_row {
    const struct lock *lock;
    const hf_entry    *claim; /* NULL in the table of names */
};

void view_init(struct view *view, const struct monitor_options *options);
void view_finish(struct view *view);

/* Filters and sorts; call it after each change. Returns false, and leaves no rows, if out of memory. */
[[nodiscard]] bool view_arrange(struct view *view);

const struct table_column *view_columns(const struct view *view);

/* Fills in escaped text that the caller frees. NULL is an empty cell. */
void view_cells(const struct view *view, size_t row, char *cells[VIEW_COLUMNS]);

static inline bool view_is_queue(const struct view *view)
{
    return view->opened[0] != '\0';
}

#endif
