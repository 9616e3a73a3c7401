/* SPDX-License-Identifier: MIT */
/* Rows and cells for both the live view and --once. A cell without a value reads "-". */
#include "monitor/view.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/duration.h"

static const struct table_column name_columns[VIEW_COLUMNS] = {
    {"NAME", TABLE_TEXT},   {"KIND", TABLE_TEXT},      {"AGE", TABLE_NUMBER},
    {"HELD", TABLE_NUMBER}, {"WAITERS", TABLE_NUMBER}, {"WAITED", TABLE_NUMBER},
    {"LEFT", TABLE_NUMBER}, {"HOLDER", TABLE_TEXT},    {"NOTE", TABLE_TEXT},
};

static const struct table_column queue_columns[VIEW_COLUMNS] = {
    {"STATE", TABLE_TEXT},   {"MODE", TABLE_TEXT},    {"AGE", TABLE_NUMBER},
    {"LEFT", TABLE_NUMBER},  {"FENCE", TABLE_NUMBER}, {"OWNER", TABLE_TEXT},
    {"PROGRAM", TABLE_TEXT}, {"NOTE", TABLE_TEXT},    {"CLAIM", TABLE_TEXT},
};

void view_init(struct view *view, const struct monitor_options *options)
{
    *view = (struct view){.sort = options->sort, .reverse = options->reverse};
    snprintf(view->filter, sizeof(view->filter), "%s", options->filter);
}

void view_finish(struct view *view)
{
    inventory_finish(&view->inventory);
    free(view->rows);
}

/* ------------------------------------------------------------------ rows -------------------------------------- */

static bool matches(const char *name, const char *filter)
{
    return strstr(name, filter) != NULL || fnmatch(filter, name, 0) == 0;
}

static int compare(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static int by_holder(const hf_holder *a, const hf_holder *b)
{
    int order = strncmp(a->host, b->host, sizeof(a->host));

    return order != 0 ? order : compare(a->pid, b->pid);
}

static int by_key(const struct lock *a, const struct lock *b, enum sort sort)
{
    switch (sort) {
    case SORT_AGE:
        return compare(b->usage.holder_age_ms, a->usage.holder_age_ms);
    case SORT_WAITERS:
        return compare(b->usage.waiting, a->usage.waiting);
    case SORT_LEFT:
        return compare(a->holder.left_ms, b->holder.left_ms);
    case SORT_HOLDER:
        return by_holder(&a->holder, &b->holder);
    default:
        return 0;
    }
}

static int row_order(const void *one, const void *two, void *arg)
{
    const struct view     *view = arg;
    const struct view_row *a = view->reverse ? two : one, *b = view->reverse ? one : two;
    int                    order = by_key(a->lock, b->lock, view->sort);

    return order != 0 ? order : strcmp(a->lock->name, b->lock->name);
}

static void arrange_names(struct view *view)
{
    for (size_t i = 0; i < view->inventory.count; i++) {
        const struct lock *lock = &view->inventory.locks[i];
        if (!matches(lock->name, view->filter))
            continue;
        view->rows[view->count++] = (struct view_row){.lock = lock};
        usage_add(&view->total, &lock->usage);
    }
    qsort_r(view->rows, view->count, sizeof(*view->rows), row_order, view);
}

static void arrange_queue(struct view *view, const struct lock *lock)
{
    for (size_t i = 0; i < lock->claim_count; i++)
        view->rows[view->count++] = (struct view_row){lock, &lock->claims[i]};
    view->total = lock->usage;
}

bool view_arrange(struct view *view)
{
    const struct lock *opened = inventory_find(&view->inventory, view->opened);

    free(view->rows);
    view->rows = calloc((opened != NULL ? opened->claim_count : view->inventory.count) + 1, sizeof(*view->rows));
    view->count = 0;
    view->total = USAGE_NONE;
    if (view->rows == NULL)
        return false;
    if (opened != NULL)
        arrange_queue(view, opened);
    else if (!view_is_queue(view))
        arrange_names(view);
    return true;
}

/* ------------------------------------------------------------------ cells ------------------------------------- */

/* Formats a cell and escapes it. */
__attribute__((format(printf, 1, 2))) static char *cell(const char *format, ...)
{
    char    text[HF_NAME_MAX + 1];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    return *text != '\0' ? cell_text(text, strlen(text), false) : strdup("-");
}

static char *duration_cell(int64_t ms)
{
    char text[40];

    return cell("%s", ms >= 0 ? duration_format(ms, text, sizeof(text)) : "");
}

static char *owner_cell(const hf_holder *holder)
{
    return holder->pid > 0 ? cell("%s:%" PRId64, holder->host, holder->pid) : cell("%s", holder->host);
}

static const char *kind_of(const struct lock *lock)
{
    if (lock->claim_count == 0)
        return lock->usage.done > 0 ? "done" : "tried";
    if (lock->usage.detached > 0)
        return "token";
    return lock->claims->kind == HF_KIND_SEMAPHORE ? "sem" : lock->claims->kind == HF_KIND_RW ? "rw" : "mutex";
}

/* A semaphore shows the permits in use and its limit. */
static char *held_cell(const struct lock *lock)
{
    uint64_t permits = 0;

    if (lock->claim_count == 0 || lock->claims->kind != HF_KIND_SEMAPHORE || lock->claims->limit <= 0)
        return cell_number(lock->usage.held);
    for (size_t i = 0; i < lock->claim_count; i++)
        permits += lock->claims[i].held ? (uint64_t)lock->claims[i].weight : 0;
    return cell("%" PRIu64 "/%" PRId64, permits, lock->claims->limit);
}

static char *mode_cell(const hf_entry *claim)
{
    if (claim->mode == HF_MODE_COUNTED)
        return cell("%" PRId64 " permit%s", claim->weight, claim->weight == 1 ? "" : "s");
    return cell("%s", claim->mode == HF_MODE_SHARED ? "shared" : "exclusive");
}

static void name_cells(const struct inventory *inventory, const struct lock *lock, char **cells)
{
    const hf_holder *holder = &lock->holder;
    bool             only_waiters = lock->usage.held == 0 && lock->usage.waiting > 0;

    *cells++ = cell("%s", lock->name);
    *cells++ = cell("%s", kind_of(lock));
    *cells++ = duration_cell(inventory_age_ms(inventory, holder));
    *cells++ = held_cell(lock);
    *cells++ = cell_number(lock->usage.waiting);
    *cells++ = duration_cell(lock->usage.waiter_age_ms);
    *cells++ = only_waiters ? cell("-") : duration_cell(holder->left_ms);
    *cells++ = owner_cell(holder);
    *cells = cell("%s", *holder->note != '\0' ? holder->note : holder->program);
}

static void claim_cells(const struct inventory *inventory, const hf_entry *claim, char **cells)
{
    *cells++ = claim->held ? cell("%s", claim->detached ? "token" : "held") : cell("waits (%" PRId64 ")", claim->place);
    *cells++ = mode_cell(claim);
    *cells++ = duration_cell(inventory_age_ms(inventory, &claim->holder));
    *cells++ = duration_cell(claim->holder.left_ms);
    *cells++ = claim->held && claim->fence > 0 ? cell_number(claim->fence) : cell("-");
    *cells++ = owner_cell(&claim->holder);
    *cells++ = cell("%s", claim->holder.program);
    *cells++ = cell("%s", claim->holder.note);
    *cells = cell("%s", claim->claim);
}

const struct table_column *view_columns(const struct view *view)
{
    return view_is_queue(view) ? queue_columns : name_columns;
}

void view_cells(const struct view *view, size_t row, char *cells[VIEW_COLUMNS])
{
    if (view_is_queue(view))
        claim_cells(&view->inventory, view->rows[row].claim, cells);
    else
        name_cells(&view->inventory, view->rows[row].lock, cells);
}
