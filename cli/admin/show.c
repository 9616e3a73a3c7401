/* SPDX-License-Identifier: MIT */
/* `holdfast show NAME`: one row per claim, holders first, then the queue, and one for the mark. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/cells.h"
#include "admin/marks.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/table.h"
#include "common/text.h"

static const struct table_column columns[] = {
    {"CLAIM", TABLE_TEXT},    {"STATE", TABLE_TEXT},   {"MODE", TABLE_TEXT},
    {"WEIGHT", TABLE_NUMBER}, {"FENCE", TABLE_NUMBER}, HOLDER_COLUMNS,
};

static const struct table_column keys[] = {
    {"claim", TABLE_TEXT}, {"state", TABLE_TEXT},       {"place", TABLE_NUMBER}, {"kind", TABLE_TEXT},
    {"mode", TABLE_TEXT},  {"weight", TABLE_NUMBER},    {"limit", TABLE_NUMBER}, {"fence", TABLE_NUMBER},
    HOLDER_KEYS,           {"detached", TABLE_BOOLEAN},
};

struct listing {
    bool         json;
    int64_t      seen;
    struct table table;
    struct table marks; /* used for JSON only */
};

static char *state(const hf_entry *entry)
{
    char *text;

    if (entry->held)
        return strdup("held");
    return asprintf(&text, "waits (%lld)", (long long)entry->place) < 0 ? NULL : text;
}

static void add_text_row(struct listing *listing, const hf_entry *entry)
{
    char *cells[COUNT(columns)] = {
        cell_text(entry->claim, strnlen(entry->claim, sizeof(entry->claim)), listing->json),
        state(entry),
        strdup(mode_name(entry->mode)),
        entry->mode == HF_MODE_COUNTED ? cell_number(entry->weight) : NULL,
        entry->held && entry->fence > 0 ? cell_number(entry->fence) : NULL,
    };

    cells_holder_text(cells + COUNT(columns) - HOLDER_CELLS, &entry->holder, entry->detached);
    table_row(&listing->table, cells);
}

static void add_json_row(struct listing *listing, const hf_entry *entry)
{
    char *cells[COUNT(keys)] = {
        cell_text(entry->claim, strnlen(entry->claim, sizeof(entry->claim)), listing->json),
        strdup(entry->held ? "held" : "waiting"),
        entry->held ? NULL : cell_number(entry->place),
        strdup(kind_name(entry->kind)),
        strdup(mode_name(entry->mode)),
        cell_number(entry->weight),
        entry->kind == HF_KIND_SEMAPHORE ? cell_number(entry->limit) : NULL,
        entry->held && entry->fence > 0 ? cell_number(entry->fence) : NULL,
        [COUNT(keys) - 1] = cell_number(entry->detached),
    };

    cells_holder_json(cells + COUNT(keys) - 1 - HOLDER_CELLS, &entry->holder);
    table_row(&listing->table, cells);
}

static bool add(const hf_entry *entry, void *arg)
{
    struct listing *listing = arg;

    listing->seen++;
    if (listing->json)
        add_json_row(listing, entry);
    else
        add_text_row(listing, entry);
    return true;
}

static void add_mark_row(struct listing *listing, const hf_mark *mark)
{
    char text[40] = "done";

    if (!mark->done)
        snprintf(text, sizeof(text), "tried (%lld)", (long long)mark->tries);
    char *cells[COUNT(columns)] = {strdup("-"), strdup(text), strdup("once"), NULL, cell_positive(mark->fence)};
    cells_holder_text(cells + COUNT(columns) - HOLDER_CELLS, &mark->holder, false);
    table_row(&listing->table, cells);
}

static bool add_mark(const hf_mark *mark, void *arg)
{
    struct listing *listing = arg;

    listing->seen++;
    if (listing->json)
        marks_add_json(&listing->marks, mark);
    else
        add_mark_row(listing, mark);
    return true;
}

static int list(hf_client *client, const char *name, struct listing *listing)
{
    hf_error err;

    if (hf_list(client, name, add, listing, &err) != HF_OK)
        return log_error(&err);
    int code = marks_list(client, name, add_mark, listing);
    if (code >= 0)
        return code;
    if (listing->seen == 0 && !listing->json) {
        char *escaped_name = text_escape(name, strlen(name)), *store = store_describe(client);
        printf("%s is idle in store %s\n", escaped_name != NULL ? escaped_name : "it", store != NULL ? store : "?");
        free(escaped_name);
        free(store);
        return CODE_OK;
    }
    return table_print_with(&listing->table, &listing->marks) ? CODE_OK : log_errno("cannot print the claims");
}

static int show(hf_client *client, const struct admin_options *options)
{
    bool           json = options->json;
    struct listing listing = {.json = json};

    table_begin(&listing.table, "claims", json ? keys : columns, json ? COUNT(keys) : COUNT(columns), json);
    marks_begin_json(&listing.marks);
    int code = list(client, options->operand, &listing);
    table_end(&listing.table);
    table_end(&listing.marks);
    return code;
}

static int check(struct admin_options *options)
{
    return options->operand != NULL ? -1 : log_usage("show", "missing lock NAME");
}

int show_main(int argc, char **argv)
{
    return admin_main(&(struct admin_command){"j", help_show, check, show}, argc, argv);
}
