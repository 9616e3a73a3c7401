/* SPDX-License-Identifier: MIT */
/* `holdfast top`: the live view on a terminal, and otherwise its table once. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/exit.h"
#include "common/log.h"
#include "common/secret.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/text.h"
#include "monitor/screen.h"
#include "monitor/view.h"

static void print_deadlock(const char *text)
{
    char *escaped = text_escape(text, strlen(text));

    if (escaped != NULL)
        printf("\n%s\n", escaped);
    free(escaped);
}

static bool print_view(const struct view *view)
{
    struct table table;
    char        *cells[VIEW_COLUMNS];

    if (!table_begin(&table, "locks", view_columns(view), VIEW_COLUMNS, false))
        return false;
    for (size_t row = 0; row < view->count; row++) {
        view_cells(view, row, cells);
        table_row(&table, cells);
    }
    bool printed = table_print(&table);
    table_end(&table);
    if (printed && view->inventory.deadlock != NULL)
        print_deadlock(view->inventory.deadlock);
    return printed;
}

static int list_and_print(struct view *view, hf_client *client, bool with_marks)
{
    hf_error err;

    if (inventory_list(&view->inventory, client, with_marks, &err) != HF_OK)
        return log_error(&err);
    if (view_arrange(view) && print_view(view))
        return CODE_OK;
    log_message("cannot print the list");
    return CODE_SYSTEM;
}

static int print_once(struct monitor_options *options)
{
    struct view view;
    hf_client  *client;
    int         code = monitor_open(&client, options);

    if (code >= 0)
        return code;
    view_init(&view, options);
    code = list_and_print(&view, client, options->marks);
    if (code == CODE_OK && view.total.held > 0)
        store_note_hidden_waiters(client);
    view_finish(&view);
    hf_close(client, 0);
    return code;
}

int top_main(int argc, char **argv)
{
    struct monitor_options options;
    int                    code = monitor_parse_top(&options, argc, argv);
    bool                   live = !options.once && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);

    if (code < 0)
        code = live ? screen_run(&options) : print_once(&options);
    secret_free(options.store);
    return code;
}
