/* SPDX-License-Identifier: MIT */
/* A thin layer over libsmartcols. Its escaping is turned off, because callers have already escaped the cells. */
#include "common/table.h"

#include <ctype.h>
#include <inttypes.h>
#include <libsmartcols.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/holder.h"
#include "common/text.h"

#define PROSE_MIN 30 /* minimum width in columns */

/* On a terminal, the prose column gets the width that the other columns leave. Otherwise it is not wrapped. */
static size_t prose_width(const struct libscols_column *prose)
{
    struct libscols_table *scols = scols_column_get_table(prose);
    size_t                 left = scols_table_get_termwidth(scols), before = scols_table_get_ncols(scols) - 1;

    if (!isatty(STDOUT_FILENO))
        return SIZE_MAX;
    for (size_t i = 0; i < before; i++) {
        size_t taken = scols_column_get_width(scols_table_get_column(scols, i)) + 1;
        left = left > taken ? left - taken : 0;
    }
    return left > PROSE_MIN ? left : PROSE_MIN;
}

static size_t prose_chunk(const struct libscols_column *prose, const char *text, void *arg)
{
    size_t width = prose_width(prose), length = mbstowcs(NULL, text, 0);

    (void)arg;
    return length < width ? length : width;
}

/* Ends the line after the last word that fits, and returns the rest. */
static char *prose_next(const struct libscols_column *prose, char *text, void *arg)
{
    size_t width = prose_width(prose);
    char  *space = NULL;

    (void)arg;
    if (mbstowcs(NULL, text, 0) <= width)
        return NULL;
    for (char *c = text; *c != '\0' && (space == NULL || (size_t)(c - text) <= width); c++)
        if (*c == ' ')
            space = c;
    if (space == NULL)
        return NULL;
    *space = '\0';
    return space + 1;
}

static struct libscols_column *add_column(struct libscols_table *scols, const struct table_column *wanted)
{
    int                     flags = wanted->type == TABLE_NUMBER ? SCOLS_FL_RIGHT : 0;
    struct libscols_column *column =
        scols_table_new_column(scols, wanted->name, 0, wanted->type == TABLE_PROSE ? SCOLS_FL_WRAP : flags);

    if (column == NULL)
        return NULL;
    if (wanted->type == TABLE_PROSE)
        scols_column_set_wrapfunc(column, prose_chunk, prose_next, NULL);
    scols_column_set_json_type(column, wanted->type == TABLE_NUMBER    ? SCOLS_JSON_NUMBER
                                       : wanted->type == TABLE_BOOLEAN ? SCOLS_JSON_BOOLEAN
                                                                       : SCOLS_JSON_STRING);
    return column;
}

bool table_begin(struct table *table, const char *name, const struct table_column *columns, size_t count, bool json)
{
    struct libscols_table *scols = scols_new_table();

    *table = (struct table){.scols = scols, .columns = count, .failed = scols == NULL};
    if (scols == NULL)
        return false;
    scols_table_set_name(scols, name);
    scols_table_enable_json(scols, json);
    scols_table_enable_noencoding(scols, 1);
    for (size_t i = 0; i < count; i++) {
        if (add_column(scols, &columns[i]) == NULL) {
            table_end(table);
            table->failed = true;
            return false;
        }
    }
    return true;
}

void table_row(struct table *table, char **cells)
{
    struct libscols_line *line = table->failed ? NULL : scols_table_new_line(table->scols, NULL);

    table->failed = table->failed || line == NULL;
    table->rows++;
    for (size_t i = 0; i < table->columns; i++) {
        if (line == NULL || cells[i] == NULL)
            free(cells[i]);
        else if (scols_line_refer_data(line, i, cells[i]) != 0)
            table->failed = true;
    }
}

bool table_print(struct table *table)
{
    if (table->failed)
        return false;
    return scols_print_table(table->scols) == 0 && fflush(stdout) == 0;
}

static bool print_text_part(struct table *table)
{
    if (!table_print(table))
        return false;
    scols_table_enable_noheadings(table->scols, 1);
    for (size_t i = 0; i < table->columns; i++) {
        struct libscols_column *column = scols_table_get_column(table->scols, i);
        scols_column_set_whint(column, (double)scols_column_get_width(column));
    }
    return true;
}

/* Prints what separates a part from the last one. Returns where the new text of `json` begins, or NULL. */
static const char *join_json(const struct table_stream *stream, const struct table *table, const char *json)
{
    const char *list = strchr(json, '[');

    if (stream->last == NULL)
        return json;
    if (stream->last == table) {
        putchar(',');
        return list != NULL ? strchr(list, '{') : NULL;
    }
    printf("%.*s],", (int)strcspn(stream->tail, "]"), stream->tail);
    return json + strspn(json, "{");
}

/* libsmartcols prints one whole object with one list, so this joins texts. */
static bool print_json_part(struct table_stream *stream, struct table *table)
{
    char *json = NULL;

    if (scols_print_table_to_string(table->scols, &json) != 0)
        return false;
    const char *start = join_json(stream, table, json), *end = strrchr(json, ']');
    bool        done = start != NULL && end != NULL && start < end;
    if (done) {
        while (end > start && isspace((unsigned char)end[-1]))
            end--;
        free(stream->tail);
        stream->tail = strdup(end);
        done = stream->tail != NULL && fwrite(start, (size_t)(end - start), 1, stdout) == 1 && fflush(stdout) == 0;
    }
    free(json);
    return done;
}

bool table_stream_print(struct table_stream *stream, struct table *table)
{
    if (table->failed)
        return false;
    if (stream->last != NULL && table->rows == 0)
        return true;
    bool done = scols_table_is_json(table->scols) ? print_json_part(stream, table) : print_text_part(table);
    stream->last = table;
    scols_table_remove_lines(table->scols);
    table->rows = 0;
    return done;
}

bool table_stream_end(struct table_stream *stream, bool complete)
{
    if (complete && stream->tail != NULL) /* libsmartcols ends only an empty list with a newline */
        printf("%s%s", stream->tail, stream->tail[strlen(stream->tail) - 1] == '\n' ? "" : "\n");
    free(stream->tail);
    return complete && fflush(stdout) == 0 && !ferror(stdout);
}

bool table_print_all(struct table *table, struct table *const extras[])
{
    struct table_stream stream = {.last = NULL};
    bool                done = table_stream_print(&stream, table);

    for (; done && *extras != NULL; extras++)
        done = table_stream_print(&stream, *extras);
    return table_stream_end(&stream, done);
}

void table_end(struct table *table)
{
    scols_unref_table(table->scols);
    table->scols = NULL;
}

char *cell_text(const char *bytes, size_t length, bool json)
{
    if (length == 0)
        return NULL;
    return json ? text_utf8(bytes, length) : text_escape(bytes, length);
}

char *cell_number(int64_t number)
{
    char *text;

    return asprintf(&text, "%" PRId64, number) < 0 ? NULL : text;
}

char *cell_positive(int64_t number)
{
    return number > 0 ? cell_number(number) : NULL;
}

char *cell_time(int64_t since_ms)
{
    char text[40];

    return since_ms > 0 ? strdup(holder_time(since_ms, text, sizeof(text))) : NULL;
}
