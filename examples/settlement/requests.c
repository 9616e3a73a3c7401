/* SPDX-License-Identifier: MIT */

/*
 * Converts a table into settlement requests. Columns are found by name, in any order and below any title. An
 * ambiguous value ends the program: skipping or misreading a request would leave an order uncharged or charge a
 * wrong amount.
 */
#include "requests.h"

#include "die.h"
#include "table.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum column { REQUEST, ORDER, CABINET, AMOUNT_CENTS, DOOR_CLOSED, COLUMNS };

static const char *const names[COLUMNS] = {"request", "order", "cabinet", "amount_cents", "door_closed"};

struct heading {
    size_t row;
    size_t at[COLUMNS]; /* cell index of each column, or NO_COLUMN */
    int    found;
};

#define NOWHERE SIZE_MAX

/* Matches loosely: "Amount (cents)" and "AMOUNT-CENTS" both match amount_cents. */
static bool name_is(const char *cell, const char *name)
{
    for (;; cell++) {
        bool apart = false;
        for (; *cell != '\0' && !isalnum((unsigned char)*cell); cell++)
            apart = true;
        if (apart && *name == '_')
            name++;
        if (*cell == '\0' || tolower((unsigned char)*cell) != *name)
            return *cell == '\0' && *name == '\0';
        name++;
    }
}

static struct heading heading_of(const struct table *table, size_t row, const char *path)
{
    const struct table_row *cells = &table->rows[row];
    struct heading          heading = {.row = row};
    for (int column = 0; column < COLUMNS; column++) {
        heading.at[column] = NOWHERE;
        for (size_t i = 0; i < cells->count; i++) {
            if (!name_is(cells->cells[i], names[column]))
                continue;
            if (heading.at[column] != NOWHERE)
                die("%s:%d: two columns are called \"%s\"; remove one", path, cells->line, names[column]);
            heading.at[column] = i;
            heading.found++;
        }
    }
    return heading;
}

/* Finds the row that contains the most column names. */
static struct heading heading_find(const struct table *table, const char *path)
{
    struct heading best = {.found = 0};
    for (size_t row = 0; row < table->count && best.found < COLUMNS; row++) {
        struct heading heading = heading_of(table, row, path);
        if (heading.found > best.found)
            best = heading;
    }
    return best;
}

static void heading_refuse(const struct table *table, const struct heading *heading, const char *path)
{
    if (heading->found == 0)
        die("%s: no line names the columns; write \"request,order,cabinet,amount_cents,door_closed\" above the "
            "requests",
            path);
    for (int column = 0; column < COLUMNS; column++)
        if (heading->at[column] == NOWHERE)
            die("%s:%d: no column is called \"%s\"; add its name, or the column", path, table->rows[heading->row].line,
                names[column]);
}

/* The position of a value in the file, for messages. */
struct place {
    const char *path;
    int         line;
    enum column column;
};

static void value_refuse(const struct place *place, const char *value, const char *advice)
{
    die("%s:%d: %s is \"%.*s\"; %s", place->path, place->line, names[place->column], (int)strcspn(value, "\r\n"), value,
        advice);
}

/* Detects scientific notation. A spreadsheet may save 700001 as 7.00E+05, which makes different orders equal. */
static bool is_shortened(const char *value)
{
    size_t digits = strspn(value, "0123456789.,");
    return digits > 0 && (value[digits] == 'E' || value[digits] == 'e') && value[digits + 1] == '+';
}

static void text_take(const struct place *place, const char *value, char *to, size_t size)
{
    if (*value == '\0')
        value_refuse(place, value, "write it, or remove the line");
    if (strpbrk(value, "\r\n") != NULL)
        value_refuse(place, value,
                     "that goes on in the next line: close the quote that begins there, or write one line");
    if (strlen(value) >= size)
        value_refuse(place, value, "that is too long");
    strcpy(to, value);
}

/* Ids are compared as text. Two spellings of one order would be two orders, and two charges. */
static void number_take(const struct place *place, const char *value, char *to, size_t size)
{
    text_take(place, value, to, size);
    if (is_shortened(value))
        value_refuse(place, value, "a spreadsheet has shortened it: format the column as text and save again");
    for (; *value != '\0'; value++)
        if ((unsigned char)*value < ' ' || (unsigned char)*value > '~')
            value_refuse(place, to, "type it again in plain letters and digits");
}

static int64_t amount_take(const struct place *place, const char *value)
{
    char *end;
    errno = 0;
    int64_t amount = strtoll(value, &end, 10);
    if (errno != 0 || *end != '\0' || !isdigit((unsigned char)*value) || amount <= 0)
        value_refuse(place, value, "write whole cents above 0, in digits only");
    return amount;
}

static void request_take(struct request *request, const struct heading *heading, const struct table_row *row,
                         const char *path)
{
    const char *values[COLUMNS];
    for (int column = 0; column < COLUMNS; column++)
        values[column] = heading->at[column] < row->count ? row->cells[heading->at[column]] : "";
    struct place place = {path, row->line, REQUEST};
    number_take(&place, values[REQUEST], request->id, sizeof request->id);
    place.column = ORDER;
    number_take(&place, values[ORDER], request->order, sizeof request->order);
    place.column = CABINET;
    text_take(&place, values[CABINET], request->cabinet, sizeof request->cabinet);
    place.column = AMOUNT_CENTS;
    request->amount_cents = amount_take(&place, values[AMOUNT_CENTS]);
    place.column = DOOR_CLOSED;
    text_take(&place, values[DOOR_CLOSED], request->door_closed, sizeof request->door_closed);
}

static void rows_take(struct requests *requests, const struct table *table, const struct heading *heading,
                      const char *path)
{
    size_t columns = table->rows[heading->row].count;
    requests->list = calloc(table->count, sizeof *requests->list);
    if (requests->list == NULL)
        die("out of memory");
    for (size_t i = heading->row + 1; i < table->count; i++) {
        const struct table_row *row = &table->rows[i];
        if (row->count > columns)
            die("%s:%d: %zu values for %zu columns; put quotes around a value that holds the separator", path,
                row->line, row->count, columns);
        request_take(&requests->list[requests->count++], heading, row, path);
    }
    if (requests->count == 0)
        die("%s: no requests in it", path);
}

void requests_read(struct requests *requests, const char *path)
{
    static const char separators[] = ",;\t|";
    struct table      table;
    struct heading    best = {.found = 0};
    char              separator = ',';
    *requests = (struct requests){NULL, 0};
    for (const char *s = separators; *s != '\0' && best.found < COLUMNS; s++) {
        table_read(&table, path, *s);
        struct heading heading = heading_find(&table, path);
        if (heading.found > best.found) {
            best = heading;
            separator = *s;
        }
        table_free(&table);
    }
    table_read(&table, path, separator);
    if (best.found < COLUMNS)
        heading_refuse(&table, &best, path);
    if (table.open_quote > 0)
        die("%s:%d: a quote begins there and does not end; close or remove it", path, table.open_quote);
    rows_take(requests, &table, &best, path);
    table_free(&table);
}

void requests_free(struct requests *requests)
{
    free(requests->list);
    *requests = (struct requests){NULL, 0};
}
