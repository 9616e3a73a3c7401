/* SPDX-License-Identifier: MIT */

/*
 * Converts a table into settlement requests. Columns are found by name, in any order and below any title. An
 * ambiguous value ends the program: skipping or misreading a request would leave an order uncharged or charge a
 * wrong amount.
 */
#include "support/requests.h"

#include "support/die.h"
#include "support/table.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum column { REQUEST, ORDER, CABINET, AMOUNT_CENTS, DOOR_CLOSED, COLUMNS };

static const char *const names[COLUMNS] = {"request", "order", "cabinet", "amount_cents", "door_closed"};

struct header {
    size_t row;
    size_t at[COLUMNS]; /* cell index of each column, or NO_COLUMN */
    int    found;
};

#define NO_COLUMN SIZE_MAX

/* Matches loosely: "Amount (cents)" and "AmountCents" both match amount_cents. */
static bool name_is(const char *cell, const char *name)
{
    for (;; cell++) {
        while (*cell != '\0' && !isalnum((unsigned char)*cell))
            cell++;
        name += *name == '_';
        if (*cell == '\0' || tolower((unsigned char)*cell) != *name)
            return *cell == '\0' && *name == '\0';
        name++;
    }
}

static struct header header_of(const struct table *table, size_t row, const char *path)
{
    const struct table_row *cells = &table->rows[row];
    struct header           header = {.row = row};
    for (int column = 0; column < COLUMNS; column++) {
        header.at[column] = NO_COLUMN;
        for (size_t i = 0; i < cells->count; i++) {
            if (!name_is(cells->cells[i], names[column]))
                continue;
            if (header.at[column] != NO_COLUMN)
                die("%s:%d: two columns are called \"%s\"; remove one", path, cells->line, names[column]);
            header.at[column] = i;
            header.found++;
        }
    }
    return header;
}

/* Finds the row that contains the most column names. */
static struct header header_find(const struct table *table, const char *path)
{
    struct header best = {.found = 0};
    for (size_t row = 0; row < table->count && best.found < COLUMNS; row++) {
        struct header header = header_of(table, row, path);
        if (header.found > best.found)
            best = header;
    }
    return best;
}

static void header_reject(const struct table *table, const struct header *header, const char *path)
{
    if (header->found == 0)
        die("%s: no line names the columns; write \"request,order,cabinet,amount_cents,door_closed\" above the "
            "requests",
            path);
    for (int column = 0; column < COLUMNS; column++)
        if (header->at[column] == NO_COLUMN)
            die("%s:%d: no column is called \"%s\"; add its name, or the column", path, table->rows[header->row].line,
                names[column]);
}

/* The position of a value in the file, for messages. */
struct position {
    const char *path;
    int         line;
    enum column column;
};

static void value_reject(const struct position *position, const char *value, const char *advice)
{
    die("%s:%d: %s is \"%.*s\"; %s", position->path, position->line, names[position->column],
        (int)strcspn(value, "\r\n"), value, advice);
}

/* Detects scientific notation. A spreadsheet may save 700001 as 7.00E+05, which makes different orders equal. */
static bool is_scientific(const char *value)
{
    size_t digits = strspn(value, "0123456789.,");
    return digits > 0 && (value[digits] == 'E' || value[digits] == 'e') && value[digits + 1] == '+';
}

/* Detects 700001.0, 700,001 and 700 001, and the signs by which a spreadsheet tells text from a number or formula. */
static bool is_formatted_number(const char *value)
{
    bool has_only_digits = value[strspn(value, "0123456789")] == '\0';
    bool is_number = isdigit((unsigned char)*value) && value[strspn(value, "0123456789., '")] == '\0';
    return (is_number && !has_only_digits) || strchr("'=+", *value) != NULL;
}

/* Detects what a spreadsheet or an export writes for a missing value, such as #N/A. */
static bool is_placeholder(const char *value)
{
    static const char *const words[] = {"#DIV/0!", "n/a", "na", "nan", "null", "none"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (strcasecmp(value, words[i]) == 0)
            return true;
    return (*value == '#' && strpbrk(value, "0123456789") == NULL) || value[strspn(value, "-?")] == '\0';
}

static void text_parse(const struct position *position, const char *value, char *to, size_t size)
{
    if (*value == '\0')
        value_reject(position, value, "fill it in, or remove the line");
    if (strpbrk(value, "\r\n") != NULL)
        value_reject(position, value,
                     "the value continues on the next line: close the quote, or remove the line break");
    if (strlen(value) >= size)
        value_reject(position, value, "the value is too long");
    strcpy(to, value);
}

/* Ids are compared as text. Two spellings of one order would be two orders, and two charges. */
static void id_parse(const struct position *position, const char *value, char *to, size_t size)
{
    text_parse(position, value, to, size);
    if (is_scientific(value))
        value_reject(position, value, "a spreadsheet has shortened it: format the column as text and save again");
    if (is_placeholder(value))
        value_reject(position, value, "that stands for a missing value: fill it in, or remove the line");
    if (position->column == ORDER && is_formatted_number(value))
        value_reject(position, value, "a spreadsheet has formatted it: format the column as text and save again");
    for (; *value != '\0'; value++)
        if ((unsigned char)*value < ' ' || (unsigned char)*value > '~')
            value_reject(position, to, "type it again in plain letters and digits");
}

/* Accepts 3477.0 and 3477,00. In 3.000 the point may separate thousands. */
static int64_t amount_parse(const struct position *position, const char *value)
{
    char *end;
    errno = 0;
    int64_t amount = strtoll(value, &end, 10);
    if ((*end == '.' || *end == ',') && strlen(end) <= 3)
        end += 1 + strspn(end + 1, "0");
    if (errno != 0 || *end != '\0' || !isdigit((unsigned char)*value) || amount <= 0)
        value_reject(position, value, "write whole cents above 0, in digits only");
    return amount;
}

/* A total has its label in the first column that is filled, apart from the amount. */
static bool is_total(const char *const values[COLUMNS])
{
    static const char *const labels[] = {"total", "totals", "sub_total", "grand_total", "sum", "summe", "gesamt"};
    int                      first = 0;
    while (first < COLUMNS - 1 && (*values[first] == '\0' || first == AMOUNT_CENTS))
        first++;
    for (size_t i = 0; i < sizeof labels / sizeof *labels; i++)
        if (name_is(values[first], labels[i]))
            return true;
    return false;
}

static void request_parse(struct request *to, const char *const values[COLUMNS], const char *path, int line)
{
    id_parse(&(struct position){path, line, REQUEST}, values[REQUEST], to->id, sizeof to->id);
    id_parse(&(struct position){path, line, ORDER}, values[ORDER], to->order, sizeof to->order);
    text_parse(&(struct position){path, line, CABINET}, values[CABINET], to->cabinet, sizeof to->cabinet);
    to->amount_cents = amount_parse(&(struct position){path, line, AMOUNT_CENTS}, values[AMOUNT_CENTS]);
    text_parse(&(struct position){path, line, DOOR_CLOSED}, values[DOOR_CLOSED], to->door_closed,
               sizeof to->door_closed);
}

static void rows_parse(struct requests *requests, const struct table *table, const struct header *header,
                       const char *path)
{
    size_t columns = table->rows[header->row].count;
    requests->list = calloc(table->count, sizeof *requests->list);
    if (requests->list == NULL)
        die("out of memory");
    for (size_t i = header->row + 1; i < table->count; i++) {
        const struct table_row *row = &table->rows[i];
        if (row->count > columns)
            die("%s:%d: %zu values for %zu columns; put quotes around a value that holds the separator", path,
                row->line, row->count, columns);
        const char *values[COLUMNS];
        for (int column = 0; column < COLUMNS; column++)
            values[column] = header->at[column] < row->count ? row->cells[header->at[column]] : "";
        if (!is_total(values))
            request_parse(&requests->list[requests->count++], values, path, row->line);
    }
    if (requests->count == 0)
        die("%s: the file contains no requests", path);
}

void requests_read(struct requests *requests, const char *path)
{
    static const char separators[] = ",;\t|";
    struct table      table;
    struct header     best = {.found = 0};
    char              separator = ',';
    *requests = (struct requests){NULL, 0};
    for (const char *s = separators; *s != '\0' && best.found < COLUMNS; s++) {
        table_read(&table, path, *s);
        struct header header = header_find(&table, path);
        if (header.found > best.found) {
            best = header;
            separator = *s;
        }
        table_free(&table);
    }
    table_read(&table, path, separator);
    if (best.found < COLUMNS)
        header_reject(&table, &best, path);
    if (table.open_quote > 0)
        die("%s:%d: unclosed quote; close or remove it", path, table.open_quote);
    rows_parse(requests, &table, &best, path);
    table_free(&table);
}

void requests_free(struct requests *requests)
{
    free(requests->list);
    *requests = (struct requests){NULL, 0};
}
