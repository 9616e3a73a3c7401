/* SPDX-License-Identifier: MIT */
/* Keys work on the last list. Only a confirmed break sends a request. */
#include "monitor/session.h"

#include <curses.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define ESCAPE 0x1b
#define DELETE 0x7f
#define CONTROL_U 0x15

__attribute__((format(printf, 2, 3))) static void say(struct session *session, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(session->message, sizeof(session->message), format, args);
    va_end(args);
}

/* ------------------------------------------------------------------ the cursor -------------------------------- */

static const char *row_id(const struct view_row *row)
{
    return row->claim != NULL ? row->claim->claim : row->lock->name;
}

static void arrange(struct session *session)
{
    struct view *view = &session->view;

    if (!view_arrange(view))
        say(session, "Out of memory.");
    if (session->cursor >= view->count)
        session->cursor = view->count > 0 ? view->count - 1 : 0;
    for (size_t i = 0; i < view->count && *session->selected != '\0'; i++)
        if (strcmp(row_id(&view->rows[i]), session->selected) == 0)
            session->cursor = i;
}

static void arrange_from_top(struct session *session)
{
    session->cursor = 0;
    *session->selected = '\0';
    arrange(session);
}

static void move_cursor(struct session *session, long rows)
{
    if (session->view.count == 0)
        return;
    session->cursor = (size_t)MAX(0, MIN((long)session->cursor + rows, (long)session->view.count - 1));
    snprintf(session->selected, sizeof(session->selected), "%s", row_id(&session->view.rows[session->cursor]));
}

static void open_queue(struct session *session)
{
    struct view *view = &session->view;

    if (view->count == 0)
        return;
    snprintf(view->opened, sizeof(view->opened), "%s", view->rows[session->cursor].lock->name);
    arrange_from_top(session);
}

static void close_queue(struct session *session)
{
    memcpy(session->selected, session->view.opened, sizeof(session->selected));
    *session->view.opened = '\0';
    arrange(session);
}

/* ------------------------------------------------------------------ breaking ---------------------------------- */

/* Names the claim of a row, or all holders of its name. Returns NULL if out of memory. */
static struct break_request *request_for(const struct view_row *row)
{
    const struct lock    *lock = row->lock;
    struct break_request *request = calloc(1, sizeof(*request) + lock->claim_count * sizeof(request->claims[0]));

    if (request == NULL)
        return NULL;
    snprintf(request->name, sizeof(request->name), "%s", lock->name);
    for (size_t i = 0; i < lock->claim_count; i++) {
        const hf_entry *claim = &lock->claims[i];
        if (*claim->claim != '\0' && (row->claim != NULL ? claim == row->claim : claim->held))
            request->claims[request->count++] = *claim;
    }
    return request;
}

static void say_effect(struct session *session, const struct view_row *row, size_t count)
{
    const hf_holder *holder = row->claim != NULL ? &row->claim->holder : &row->lock->holder;
    char             owner[100] = "on an unknown host";

    if (holder->pid > 0)
        snprintf(owner, sizeof(owner), "%s:%" PRId64, holder->host, holder->pid);
    if (row->claim != NULL && !row->claim->held)
        say(session, "Only the waiter %s is removed. Its wait fails.", owner);
    else if (count > 1)
        say(session, "Its %zu holders will not notice until their next renewal.", count);
    else
        say(session, "The holder %s will not notice until its next renewal.", owner);
}

static void ask(struct session *session)
{
    const struct view_row *row = &session->view.rows[session->cursor];
    struct break_request  *request = request_for(row);

    if (request == NULL) {
        say(session, "Out of memory.");
    } else if (session->breaking) {
        say(session, "The last break still waits for the store.");
    } else if (row->lock->claim_count == 0) {
        say(session, "This name has only a mark. 'holdfast forget NAME' removes it.");
    } else if (request->count == 0) {
        say(session, "This row has no claim that top can break; see 'holdfast break --help'.");
    } else {
        move_cursor(session, 0);
        say_effect(session, row, request->count);
        session->question = request;
        return;
    }
    free(request);
}

static void answer(struct session *session, int key)
{
    session->breaking = key == 'y' || key == 'Y';
    if (session->breaking)
        poller_break(&session->poller, session->question);
    else
        free(session->question);
    session->question = NULL;
    say(session, "%s", session->breaking ? "Breaking..." : "Nothing was broken.");
}

static void report_break(struct session *session, const hf_error *err, int64_t removed)
{
    session->breaking = false;
    if (err->status != HF_OK)
        say(session, "The break failed: %s", err->text);
    else if (removed == 0)
        say(session, "Nothing was broken: the claim had already ended.");
    else
        say(session, "%" PRId64 " claim%s removed.", removed, removed == 1 ? "" : "s");
}

/* ------------------------------------------------------------------ keys -------------------------------------- */

static bool is_enter(int key)
{
    return key == '\n' || key == '\r' || key == KEY_ENTER;
}

static size_t without_last_character(const char *utf8, size_t length)
{
    while (length > 0 && (utf8[--length] & 0xc0) == 0x80)
        continue;
    return length;
}

static void edit_filter(struct session *session, int key)
{
    char  *filter = session->view.filter;
    size_t length = strlen(filter);

    if (key == ESCAPE || key == CONTROL_U)
        length = 0;
    else if (key == KEY_BACKSPACE || key == DELETE || key == '\b')
        length = without_last_character(filter, length);
    else if (key >= ' ' && key <= 0xff && length < HF_NAME_MAX)
        filter[length++] = (char)key;
    filter[length] = '\0';
    session->editing = key != ESCAPE && !is_enter(key);
    arrange_from_top(session);
}

/* Returns the rows by which a key moves the cursor, or 0. */
static long motion(const struct session *session, int key)
{
    switch (key) {
    case KEY_UP:
    case 'k':
        return -1;
    case KEY_DOWN:
    case 'j':
        return 1;
    case KEY_PPAGE:
        return -(long)session->page;
    case KEY_NPAGE:
        return (long)session->page;
    case KEY_HOME:
    case 'g':
        return -(long)session->view.count;
    case KEY_END:
    case 'G':
        return (long)session->view.count;
    default:
        return 0;
    }
}

static void names_key(struct session *session, int key)
{
    struct view *view = &session->view;

    if (is_enter(key) || key == KEY_RIGHT) {
        open_queue(session);
    } else if (key == '/') {
        session->editing = true;
    } else if (key == ESCAPE) {
        edit_filter(session, key);
    } else if (key == 's') {
        view->sort = (view->sort + 1) % SORTS;
        arrange_from_top(session);
    } else if (key == 'r') {
        view->reverse = !view->reverse;
        arrange_from_top(session);
    }
}

void session_key(struct session *session, int key)
{
    *session->message = '\0';
    if (session->question != NULL)
        answer(session, key);
    else if (session->editing)
        edit_filter(session, key);
    else if (key == 'q')
        session->quit = true;
    else if (key == 'b' && session->view.count > 0)
        ask(session);
    else if (motion(session, key) != 0)
        move_cursor(session, motion(session, key));
    else if (!view_is_queue(&session->view))
        names_key(session, key);
    else if (key == ESCAPE || key == KEY_LEFT || is_enter(key))
        close_queue(session);
}

bool session_update(struct session *session)
{
    struct poller_results results = poller_take(&session->poller);

    if (results.has_break)
        report_break(session, &results.break_error, results.removed);
    if (!results.has_list)
        return results.has_break;
    session->list_error = results.list_error;
    session->pause_ms = results.pause_ms;
    if (results.list_error.status == HF_OK) {
        inventory_finish(&session->view.inventory);
        session->view.inventory = results.inventory;
        arrange(session);
    }
    return true;
}
