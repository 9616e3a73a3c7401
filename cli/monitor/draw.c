/* SPDX-License-Identifier: MIT */
/* From the top: the store, the totals, the table, a line for messages, and a line for keys and questions. */
#include "monitor/draw.h"

#include <curses.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <wchar.h>

#include "common/holder.h"
#include "common/store.h"
#include "common/text.h"

#define HEADING_LINE 2
#define OTHER_LINES 5 /* all but the rows of the table */
#define GAP 1
#define SHRUNK_WIDTH 12 /* no text column shrinks below this */
#define TEXT_MAX (HF_NAME_MAX * 5)

/* ------------------------------------------------------------------ text -------------------------------------- */

struct wide_text {
    wchar_t characters[TEXT_MAX];
    int     length, width;
};

/* A character whose width the C library does not know would shift the columns, so it becomes '?'. */
static void widen(struct wide_text *wide, const char *text)
{
    size_t length = text != NULL ? mbstowcs(wide->characters, text, TEXT_MAX) : 0;

    wide->length = length != (size_t)-1 ? (int)length : 0;
    wide->width = 0;
    for (int i = 0; i < wide->length; i++) {
        if (wcwidth(wide->characters[i]) < (i == 0 ? 1 : 0))
            wide->characters[i] = L'?';
        wide->width += wcwidth(wide->characters[i]);
    }
}

/* Replaces the middle by '~', because names often differ only at their ends. `width` is at least 1. */
static void shorten(struct wide_text *wide, int width)
{
    wchar_t *text = wide->characters;
    int      head = 0, tail = wide->length, used = 1;

    while (used + wcwidth(text[head]) <= (width + 1) / 2)
        used += wcwidth(text[head++]);
    while (used + wcwidth(text[tail - 1]) <= width)
        used += wcwidth(text[--tail]);
    text[head++] = L'~';
    wmemmove(text + head, text + tail, (size_t)(wide->length - tail));
    wide->length -= tail - head;
    wide->width = used;
}

static void put_text(int y, int x, int width, bool right, const char *escaped)
{
    struct wide_text wide;

    widen(&wide, escaped);
    if (wide.width > width)
        shorten(&wide, width);
    mvaddnwstr(y, right ? x + width - wide.width : x, wide.characters, wide.length);
}

/* Formats a line and escapes it. */
__attribute__((format(printf, 3, 4))) static void put_line(int y, attr_t style, const char *format, ...)
{
    char    text[HF_NAME_MAX + 200];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    char *escaped = text_escape(text, strlen(text));
    attrset(style);
    mvhline(y, 0, ' ', COLS);
    put_text(y, 0, COLS, false, escaped);
    free(escaped);
}

/* ------------------------------------------------------------------ the table --------------------------------- */

struct layout {
    const struct table_column *columns;
    int                        widths[VIEW_COLUMNS];
    int                        count; /* of the columns that fit */
};

static void measure_row(struct layout *layout, const struct view *view, size_t row)
{
    struct wide_text wide;
    char            *cells[VIEW_COLUMNS];

    view_cells(view, row, cells);
    for (int i = 0; i < VIEW_COLUMNS; i++) {
        widen(&wide, cells[i]);
        layout->widths[i] = MAX(layout->widths[i], MIN(wide.width, COLS));
        free(cells[i]);
    }
}

/* Shrinks the text columns to `limit`, and the first to twice that. Returns the width of the table. */
static int limit_widths(struct layout *layout, int limit)
{
    int total = -GAP;

    for (int i = 0; i < layout->count; i++) {
        if (layout->columns[i].type == TABLE_TEXT)
            layout->widths[i] = MIN(layout->widths[i], i == 0 ? 2 * limit : limit);
        total += layout->widths[i] + GAP;
    }
    return total;
}

/* Shrinks the widest text columns. If that is not enough, drops columns from the right. */
static struct layout fit(struct layout wanted)
{
    for (; wanted.count > 1; wanted.count--) {
        struct layout shrunk = wanted;
        for (int limit = COLS; limit >= SHRUNK_WIDTH; limit--)
            if (limit_widths(&shrunk, limit) <= COLS)
                return shrunk;
    }
    wanted.widths[0] = COLS;
    return wanted;
}

/* Frees the cells. */
static void put_row(int y, attr_t style, const struct layout *layout, char **cells)
{
    attrset(style);
    mvhline(y, 0, ' ' | style, COLS);
    for (int i = 0, x = 0; i < VIEW_COLUMNS; x += layout->widths[i++] + GAP) {
        if (i < layout->count)
            put_text(y, x, layout->widths[i], layout->columns[i].type == TABLE_NUMBER, cells[i]);
        free(cells[i]);
    }
}

static void draw_table(const struct session *session)
{
    const struct view *view = &session->view;
    struct layout      layout = {.columns = view_columns(view), .count = VIEW_COLUMNS};
    size_t             end = MIN(view->count, session->first + session->page);
    char              *cells[VIEW_COLUMNS];

    for (int i = 0; i < VIEW_COLUMNS; i++) {
        cells[i] = strdup(layout.columns[i].name);
        layout.widths[i] = MAX((int)strlen(layout.columns[i].name), (int)strlen("0.00s")); /* steady as times change */
    }
    for (size_t row = session->first; row < end; row++)
        measure_row(&layout, view, row);
    layout = fit(layout);
    put_row(HEADING_LINE, A_BOLD, &layout, cells);
    for (size_t row = session->first; row < end; row++) {
        view_cells(view, row, cells);
        put_row(HEADING_LINE + 1 + (int)(row - session->first), row == session->cursor ? A_REVERSE : A_NORMAL, &layout,
                cells);
    }
}

/* ------------------------------------------------------------------ the screen -------------------------------- */

static void draw_header(const struct session *session)
{
    const struct view *view = &session->view;
    char               time[32], totals[64];

    if (view->inventory.listed_ms == 0) {
        put_line(0, A_NORMAL, "%s  waiting for the first list", session->store);
        return;
    }
    put_line(0, A_NORMAL, "%s  listed %s, every %" PRId64 "s%s", session->store,
             holder_time(view->inventory.listed_ms, time, sizeof(time)), (session->pause_ms + 500) / 1000,
             session->list_error.status != HF_OK ? "  STALE" : "");
    snprintf(totals, sizeof(totals), "%" PRId64 " held, %" PRId64 " waiting", view->total.held, view->total.waiting);
    if (view_is_queue(view))
        put_line(1, A_NORMAL, "Queue of %s: %s", view->opened, totals);
    else
        put_line(1, A_NORMAL, "%zu name%s, %s  sort: %s%s%s%s", view->count, view->count == 1 ? "" : "s", totals,
                 sort_names[view->sort], view->reverse ? ", reversed" : "", *view->filter != '\0' ? "  filter: " : "",
                 view->filter);
}

/* Another library records no process id. */
static bool shows_own_client(const struct view *view)
{
    for (size_t i = 0; i < view->count; i++)
        if (view->rows[i].lock->usage.held > 0 && view->rows[i].lock->claims[0].holder.pid > 0)
            return true;
    return false;
}

static void draw_footer(const struct session *session)
{
    if (*session->message != '\0')
        put_line(LINES - 2, A_BOLD, "%s", session->message);
    else if (session->list_error.status != HF_OK)
        put_line(LINES - 2, A_BOLD, "%s", session->list_error.text);
    else if (session->view.inventory.deadlock != NULL)
        put_line(LINES - 2, A_BOLD, "%s", session->view.inventory.deadlock);
    else if (store_hides_waiters(session->store) && shows_own_client(&session->view))
        put_line(LINES - 2, A_DIM, "Note: " STORE_HIDDEN_WAITERS_TEXT);
    if (session->question != NULL)
        put_line(LINES - 1, A_BOLD, "Break %s? [y/N] ", session->question->name);
    else if (session->editing)
        put_line(LINES - 1, A_NORMAL, "Filter (Enter keeps, Esc clears): %s", session->view.filter);
    else if (view_is_queue(&session->view))
        put_line(LINES - 1, A_NORMAL, "Up/Down select  Esc back  b break this claim  q quit");
    else
        put_line(LINES - 1, A_NORMAL, "Up/Down select  Enter queue  / filter  s sort  r reverse  b break  q quit");
    curs_set(session->question != NULL || session->editing);
}

static void scroll_to_cursor(struct session *session)
{
    size_t count = session->view.count, page = (size_t)MAX(LINES - OTHER_LINES, 1);

    session->page = page;
    session->first = MIN(session->first, count > page ? count - page : 0);
    if (session->cursor < session->first)
        session->first = session->cursor;
    if (session->cursor >= session->first + page)
        session->first = session->cursor - page + 1;
}

void draw(struct session *session)
{
    scroll_to_cursor(session);
    erase();
    draw_header(session);
    draw_table(session);
    draw_footer(session);
    refresh();
}
