/* SPDX-License-Identifier: MIT */
/* `holdfast ls`: one row per lock, then one per mark. hf_scan() groups its entries by name. */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admin/admin.h"
#include "admin/cells.h"
#include "admin/marks.h"
#include "admin/progress.h"
#include "common/companion.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/job.h"
#include "common/log.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/table.h"
#include "common/text.h"

#define PART_ROWS 2000 /* a longer table is printed in parts */

static const struct table_column columns[] = {
    {"NAME", TABLE_TEXT}, {"KIND", TABLE_TEXT}, {"HELD", TABLE_NUMBER}, {"WAITING", TABLE_NUMBER}, HOLDER_COLUMNS,
};

static const struct table_column keys[] = {
    {"name", TABLE_TEXT},   {"name_hex", TABLE_TEXT},  {"kind", TABLE_TEXT}, {"limit", TABLE_NUMBER},
    {"held", TABLE_NUMBER}, {"waiting", TABLE_NUMBER}, HOLDER_KEYS,          {"detached", TABLE_BOOLEAN},
};

struct listing {
    const struct admin_options *options;
    struct table                table;
    struct table                marks; /* used for JSON only */
    struct table_stream         stream;
    bool                        unprintable, has_locks;
    struct progress             progress;
    const char                 *stage;                 /* "locks" or "marks" */
    char                        name[HF_NAME_MAX + 1]; /* the current name */
    size_t                      name_len;              /* 0: none yet */
    enum hf_kind                kind;
    int64_t                     limit, held, waiting;
    hf_holder                   holder;   /* the first holder */
    bool                        detached; /* of the first holder */
};

static void add_text_row(struct listing *listing)
{
    char *cells[COUNT(columns)] = {cell_text(listing->name, listing->name_len, false), strdup(kind_name(listing->kind)),
                                   cell_number(listing->held), cell_number(listing->waiting)};

    listing->has_locks = true;
    if (listing->held > 0)
        cells_holder_text(cells + COUNT(columns) - HOLDER_CELLS, &listing->holder, listing->detached);
    table_row(&listing->table, cells);
}

static void add_mark_row(struct listing *listing, const hf_mark *mark)
{
    char *cells[COUNT(columns)] = {cell_text(mark->name, mark->name_len, false), strdup(mark_state(mark)),
                                   cell_number(0), cell_number(0)};

    cells_holder_text(cells + COUNT(columns) - HOLDER_CELLS, &mark->holder, false);
    table_row(&listing->table, cells);
}

static void add_json_row(struct listing *listing)
{
    char *cells[COUNT(keys)] = {
        cell_text(listing->name, listing->name_len, true),
        cell_name_hex(listing->name, listing->name_len),
        strdup(kind_name(listing->kind)),
        listing->kind == HF_KIND_SEMAPHORE ? cell_number(listing->limit) : NULL,
        cell_number(listing->held),
        cell_number(listing->waiting),
        [COUNT(keys) - 1] = cell_number(listing->held > 0 && listing->detached),
    };

    if (listing->held > 0)
        cells_holder_json(cells + COUNT(keys) - 1 - HOLDER_CELLS, &listing->holder);
    table_row(&listing->table, cells);
}

/* A program receives the raw name in any locale, so that it can pass the name back to holdfast. Without --null, a
 * name with control characters is still escaped: it could break the lines, or a terminal at the end of the pipe. */
static void print_name(struct listing *listing)
{
    bool raw =
        listing->options->null || (!isatty(STDOUT_FILENO) && text_is_printable(listing->name, listing->name_len));
    char *escaped_name = raw ? NULL : text_escape(listing->name, listing->name_len);

    progress_clear(&listing->progress);
    fputs(escaped_name != NULL ? escaped_name : raw ? listing->name : "", stdout);
    putchar(listing->options->null ? '\0' : '\n');
    free(escaped_name);
}

static bool print_rows(struct listing *listing)
{
    progress_clear(&listing->progress);
    listing->unprintable = listing->unprintable || !table_stream_print(&listing->stream, &listing->table) ||
                           !table_stream_print(&listing->stream, &listing->marks);
    return !listing->unprintable;
}

/* Returns false to stop. */
static bool limit_rows(struct listing *listing)
{
    return listing->table.rows + listing->marks.rows < PART_ROWS || print_rows(listing);
}

static void flush_name(struct listing *listing)
{
    if (listing->name_len == 0)
        return;
    if (listing->options->names) {
        print_name(listing);
    } else if (listing->options->json) {
        add_json_row(listing);
    } else {
        add_text_row(listing);
    }
    listing->name_len = 0;
}

/* A job's name also selects the marks of its periods. */
static bool matches(const char *pattern, const char *name, size_t length)
{
    char job[HF_NAME_MAX + 1];

    snprintf(job, sizeof(job), "%.*s", (int)job_name_length(name, length), name);
    return fnmatch(pattern, name, 0) == 0 || fnmatch(pattern, job, 0) == 0;
}

/* Returns false if the name does not match the pattern. */
static bool begin_name(struct listing *listing, const char *name, size_t length)
{
    const char *pattern = listing->options->operand;

    length = length < HF_NAME_MAX ? length : HF_NAME_MAX;
    memcpy(listing->name, name, length);
    listing->name[length] = '\0';
    listing->name_len = pattern == NULL || matches(pattern, listing->name, length) ? length : 0;
    listing->held = listing->waiting = 0;
    return listing->name_len > 0;
}

static bool add_entry(const hf_entry *entry, void *arg)
{
    struct listing *listing = arg;

    if (job_writes_record(entry))
        return true;
    if (job_has_claim(listing->name, listing->name_len, entry)) {
        listing->waiting += !entry->held;
        return true;
    }
    if (entry->name_len != listing->name_len || memcmp(entry->name, listing->name, entry->name_len) != 0) {
        flush_name(listing);
        if (companion_is_name(entry->name, entry->name_len) || !begin_name(listing, entry->name, entry->name_len))
            return true;
    }
    listing->kind = entry->kind;
    listing->limit = entry->limit;
    if (entry->held && listing->held++ == 0) {
        listing->holder = entry->holder;
        listing->detached = entry->detached;
    }
    listing->waiting += !entry->held;
    return limit_rows(listing);
}

static bool add_mark(const hf_mark *mark, void *arg)
{
    struct listing *listing = arg;

    if (job_is_record(mark) || !begin_name(listing, mark->name, mark->name_len))
        return true;
    if (listing->options->names)
        print_name(listing);
    else if (listing->options->json)
        marks_add_json(&listing->marks, mark);
    else
        add_mark_row(listing, mark);
    return limit_rows(listing);
}

static bool show_progress(int64_t examined, void *arg)
{
    struct listing *listing = arg;

    progress_show(&listing->progress, listing->stage, examined);
    return true;
}

/* The store needs to read only the names that begin with the pattern's plain text. */
static hf_scan_options select_names(const char *pattern, char prefix[HF_NAME_MAX + 1])
{
    hf_scan_options scan = *HF_SCAN_OPTIONS(.progress = show_progress);
    size_t          length = pattern != NULL ? strcspn(pattern, "*?[\\") : 0;

    if (length == 0)
        return scan;
    snprintf(prefix, HF_NAME_MAX + 1, "%.*s", (int)length, pattern);
    if (strcmp(prefix, pattern) == 0)
        scan.name = prefix;
    else
        scan.prefix = prefix;
    return scan;
}

/* Returns -1 to continue, or an exit code. */
static int list(hf_client *client, struct listing *listing)
{
    const struct admin_options *options = listing->options;
    char                        prefix[HF_NAME_MAX + 1];
    hf_scan_options             scan = select_names(options->operand, prefix);
    hf_error                    err;

    progress_begin(&listing->progress);
    listing->stage = "locks";
    int status = options->marks ? HF_OK : hf_scan(client, &scan, add_entry, listing, &err);
    progress_clear(&listing->progress);
    if (status != HF_OK)
        return log_error(&err);
    flush_name(listing);
    /* A script that breaks every listed name must not make finished work run again. */
    if (options->no_marks || (options->names && !options->marks) || listing->unprintable)
        return -1;
    listing->stage = "marks";
    status = hf_scan_marks(client, &scan, add_mark, listing, &err);
    progress_clear(&listing->progress);
    return marks_outcome(status, &err);
}

static int ls(hf_client *client, const struct admin_options *options)
{
    struct listing listing = {.options = options};
    bool           json = options->json;

    table_begin(&listing.table, "locks", json ? keys : columns, json ? COUNT(keys) : COUNT(columns), json);
    marks_begin_json(&listing.marks);
    int  code = list(client, &listing);
    bool printed = table_stream_end(&listing.stream, code < 0 && (options->names || print_rows(&listing)));
    if (code < 0)
        code = printed ? CODE_OK : log_errno("cannot print the list");
    if (code == CODE_OK && listing.has_locks && !json && !options->names)
        store_note_hidden_waiters(client);
    table_end(&listing.table);
    table_end(&listing.marks);
    return code;
}

static int check(struct admin_options *options)
{
    return options->marks && options->no_marks ? log_usage("ls", "--marks and --no-marks exclude each other") : -1;
}

int ls_main(int argc, char **argv)
{
    return admin_main(&(struct admin_command){"jn0mM", help_ls, check, ls, STORE_OR_LOCAL}, argc, argv);
}
