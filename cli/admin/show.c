/* SPDX-License-Identifier: MIT */
/* `holdfast show NAME`: one row per claim, holders first, then the queue. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "common/duration.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/secret.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/table.h"
#include "common/text.h"

static const struct table_column columns[] = {
    {"CLAIM", TABLE_TEXT},   {"STATE", TABLE_TEXT}, {"MODE", TABLE_TEXT},   {"WEIGHT", TABLE_NUMBER},
    {"FENCE", TABLE_NUMBER}, {"HOST", TABLE_TEXT},  {"PID", TABLE_NUMBER},  {"PROGRAM", TABLE_TEXT},
    {"NOTE", TABLE_TEXT},    {"SINCE", TABLE_TEXT}, {"LEFT", TABLE_NUMBER},
};

static const struct table_column keys[] = {
    {"claim", TABLE_TEXT},      {"state", TABLE_TEXT},     {"place", TABLE_NUMBER}, {"kind", TABLE_TEXT},
    {"mode", TABLE_TEXT},       {"weight", TABLE_NUMBER},  {"limit", TABLE_NUMBER}, {"fence", TABLE_NUMBER},
    {"host", TABLE_TEXT},       {"pid", TABLE_NUMBER},     {"program", TABLE_TEXT}, {"note", TABLE_TEXT},
    {"since_ms", TABLE_NUMBER}, {"left_ms", TABLE_NUMBER},
};

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

struct listing {
    bool         json;
    int64_t      seen;
    struct table table;
};

static char *field(const struct listing *listing, const char *text, size_t size)
{
    return cell_text(text, strnlen(text, size), listing->json);
}

static char *state(const hf_entry *entry)
{
    char *text;

    if (entry->held)
        return strdup("held");
    return asprintf(&text, "waits (%lld)", (long long)entry->place) < 0 ? NULL : text;
}

static void add_text_row(struct listing *listing, const hf_entry *entry)
{
    const hf_holder *holder = &entry->holder;
    char             text[40];
    char            *cells[COUNT(columns)] = {
                   field(listing, entry->claim, sizeof(entry->claim)),
                   state(entry),
                   strdup(mode_name(entry->mode)),
        entry->mode == HF_MODE_COUNTED ? cell_number(entry->weight) : NULL,
        entry->held && entry->fence > 0 ? cell_number(entry->fence) : NULL,
                   field(listing, holder->host, sizeof(holder->host)),
                   cell_positive(holder->pid),
                   field(listing, holder->program, sizeof(holder->program)),
                   field(listing, holder->note, sizeof(holder->note)),
                   cell_time(holder->since_ms),
                   strdup(duration_format(holder->left_ms, text, sizeof(text))),
    };

    table_row(&listing->table, cells);
}

static void add_json_row(struct listing *listing, const hf_entry *entry)
{
    const hf_holder *holder = &entry->holder;
    char            *cells[COUNT(keys)] = {
                   field(listing, entry->claim, sizeof(entry->claim)),
                   strdup(entry->held ? "held" : "waiting"),
        entry->held ? NULL : cell_number(entry->place),
                   strdup(kind_name(entry->kind)),
                   strdup(mode_name(entry->mode)),
                   cell_number(entry->weight),
        entry->kind == HF_KIND_SEMAPHORE ? cell_number(entry->limit) : NULL,
        entry->held && entry->fence > 0 ? cell_number(entry->fence) : NULL,
                   field(listing, holder->host, sizeof(holder->host)),
                   cell_positive(holder->pid),
                   field(listing, holder->program, sizeof(holder->program)),
                   field(listing, holder->note, sizeof(holder->note)),
                   cell_positive(holder->since_ms),
                   cell_number(holder->left_ms),
    };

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

static int show(hf_client *client, const char *name, struct listing *listing)
{
    hf_error err;

    if (hf_list(client, name, add, listing, &err) != HF_OK)
        return log_error(&err);
    if (listing->seen == 0 && !listing->json) {
        char *escaped_name = text_escape(name, strlen(name)), *store = store_describe(client);
        printf("%s is idle in store %s\n", escaped_name != NULL ? escaped_name : "it", store != NULL ? store : "?");
        free(escaped_name);
        free(store);
        return CODE_OK;
    }
    if (!table_print(&listing->table)) {
        log_message("cannot print the claims");
        return CODE_SYSTEM;
    }
    return CODE_OK;
}

int show_main(int argc, char **argv)
{
    struct admin_options options;
    hf_client           *client = NULL;
    int                  code = admin_parse(&options, argc, argv, "j", help_show);
    struct listing       listing = {.json = options.json};

    if (code < 0 && options.operand == NULL)
        code = log_usage("show", "missing lock NAME");
    if (code < 0)
        code = admin_open(&client, &options);
    secret_free(options.store);
    if (code >= 0)
        return code;
    if (table_begin(&listing.table, "claims", options.json ? keys : columns,
                    options.json ? COUNT(keys) : COUNT(columns), options.json)) {
        code = show(client, options.operand, &listing);
        table_end(&listing.table);
    } else {
        log_message("out of memory");
        code = CODE_SYSTEM;
    }
    hf_close(client, 0);
    return code;
}
