/* SPDX-License-Identifier: MIT */
/* `holdfast ls`: one row per name. hf_list() groups its entries by name, so one name is accumulated at a time. */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admin/admin.h"
#include "common/duration.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/secret.h"
#include "common/subcommands.h"
#include "common/table.h"
#include "common/text.h"

static const struct table_column columns[] = {
    {"NAME", TABLE_TEXT},  {"KIND", TABLE_TEXT},   {"HELD", TABLE_NUMBER},  {"WAITING", TABLE_NUMBER},
    {"HOST", TABLE_TEXT},  {"PID", TABLE_NUMBER},  {"PROGRAM", TABLE_TEXT}, {"NOTE", TABLE_TEXT},
    {"SINCE", TABLE_TEXT}, {"LEFT", TABLE_NUMBER},
};

static const struct table_column keys[] = {
    {"name", TABLE_TEXT},    {"name_hex", TABLE_TEXT},  {"kind", TABLE_TEXT},       {"limit", TABLE_NUMBER},
    {"held", TABLE_NUMBER},  {"waiting", TABLE_NUMBER}, {"host", TABLE_TEXT},       {"pid", TABLE_NUMBER},
    {"program", TABLE_TEXT}, {"note", TABLE_TEXT},      {"since_ms", TABLE_NUMBER}, {"left_ms", TABLE_NUMBER},
};

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

struct listing {
    const struct admin_options *options;
    struct table                table;
    char                        name[HF_NAME_MAX + 1]; /* the current name */
    size_t                      name_len;              /* 0: none yet */
    int                         kind;
    int64_t                     limit, held, waiting;
    hf_holder                   holder; /* the first holder */
};

static char *field(const struct listing *listing, const char *text, size_t size)
{
    return cell_text(text, strnlen(text, size), listing->options->json);
}

static void add_text_row(struct listing *listing)
{
    const hf_holder *holder = &listing->holder;
    bool             held = listing->held > 0;
    char             text[40];
    char            *cells[COUNT(columns)] = {
                   cell_text(listing->name, listing->name_len, false),
                   strdup(kind_name(listing->kind)),
                   cell_number(listing->held),
                   cell_number(listing->waiting),
        held ? field(listing, holder->host, sizeof(holder->host)) : NULL,
        held ? cell_positive(holder->pid) : NULL,
        held ? field(listing, holder->program, sizeof(holder->program)) : NULL,
        held ? field(listing, holder->note, sizeof(holder->note)) : NULL,
        held ? cell_time(holder->since_ms) : NULL,
        held ? strdup(duration_format(holder->left_ms, text, sizeof(text))) : NULL,
    };

    table_row(&listing->table, cells);
}

static void add_json_row(struct listing *listing)
{
    const hf_holder *holder = &listing->holder;
    bool             held = listing->held > 0;
    char            *cells[COUNT(keys)] = {
                   cell_text(listing->name, listing->name_len, true),
        text_is_json_safe(listing->name, listing->name_len) ? NULL : text_hex(listing->name, listing->name_len),
                   strdup(kind_name(listing->kind)),
        listing->kind == HF_KIND_SEMAPHORE ? cell_number(listing->limit) : NULL,
                   cell_number(listing->held),
                   cell_number(listing->waiting),
        held ? field(listing, holder->host, sizeof(holder->host)) : NULL,
        held ? cell_positive(holder->pid) : NULL,
        held ? field(listing, holder->program, sizeof(holder->program)) : NULL,
        held ? field(listing, holder->note, sizeof(holder->note)) : NULL,
        held ? cell_positive(holder->since_ms) : NULL,
        held ? cell_number(holder->left_ms) : NULL,
    };

    table_row(&listing->table, cells);
}

/* A program receives the raw name in any locale, so that it can pass the name back to holdfast. Without --null, a
 * name with control characters is still escaped: it could break the lines, or a terminal at the end of the pipe. */
static void print_name(const struct listing *listing)
{
    bool raw =
        listing->options->null || (!isatty(STDOUT_FILENO) && text_is_printable(listing->name, listing->name_len));
    char *escaped_name = raw ? NULL : text_escape(listing->name, listing->name_len);

    fputs(escaped_name != NULL ? escaped_name : raw ? listing->name : "", stdout);
    putchar(listing->options->null ? '\0' : '\n');
    free(escaped_name);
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

static void begin_name(struct listing *listing, const hf_entry *entry)
{
    listing->name_len = entry->name_len < HF_NAME_MAX ? entry->name_len : HF_NAME_MAX;
    memcpy(listing->name, entry->name, listing->name_len);
    listing->name[listing->name_len] = '\0';
    listing->held = listing->waiting = 0;
}

static bool add_entry(const hf_entry *entry, void *arg)
{
    struct listing *listing = arg;

    if (entry->name_len != listing->name_len || memcmp(entry->name, listing->name, entry->name_len) != 0) {
        flush_name(listing);
        begin_name(listing, entry);
        if (listing->options->operand != NULL && fnmatch(listing->options->operand, listing->name, 0) != 0) {
            listing->name_len = 0;
            return true;
        }
    }
    listing->kind = entry->kind;
    listing->limit = entry->limit;
    if (entry->held && listing->held++ == 0)
        listing->holder = entry->holder;
    listing->waiting += !entry->held;
    return true;
}

static int list(hf_client *client, struct listing *listing)
{
    hf_error err;

    if (hf_list(client, NULL, add_entry, listing, &err) != HF_OK)
        return log_error(&err);
    flush_name(listing);
    if (!listing->options->names && !table_print(&listing->table)) {
        log_message("cannot print the list");
        return CODE_SYSTEM;
    }
    return CODE_OK;
}

int ls_main(int argc, char **argv)
{
    struct admin_options options;
    hf_client           *client = NULL;
    int                  code = admin_parse(&options, argc, argv, "jn0", help_ls);
    struct listing       listing = {.options = &options};

    if (code < 0)
        code = admin_open(&client, &options);
    secret_free(options.store);
    if (code >= 0)
        return code;
    if (table_begin(&listing.table, "locks", options.json ? keys : columns, options.json ? COUNT(keys) : COUNT(columns),
                    options.json)) {
        code = list(client, &listing);
        table_end(&listing.table);
    } else {
        log_message("out of memory");
        code = CODE_SYSTEM;
    }
    hf_close(client, 0);
    return code;
}
