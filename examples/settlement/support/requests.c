/* SPDX-License-Identifier: MIT */

/*
 * Reads settlement requests from a CSV file, with libcsv. A doubtful value ends the program, because a misread request
 * would leave an order uncharged or charge a wrong amount.
 */
#include "support/requests.h"

#include "support/die.h"

#include <csv.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define DIGITS "0123456789"
#define ID_CHARACTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

enum column { REQUEST, ORDER, CABINET, AMOUNT_CENTS, DOOR_CLOSED, COLUMNS };

static const char *const names[COLUMNS] = {"request", "order", "cabinet", "amount_cents", "door_closed"};

struct reader {
    const char      *path;
    struct requests *requests;
    int              places[COLUMNS]; /* of the columns in a row, counted from 1 */
    int              width;           /* the number of the header's cells; 0 before the header */
    int              row, count;      /* the current row, and the number of its cells so far */
    char            *cells[COLUMNS];  /* of that row */
    bool             is_filled;       /* that row has a value */
    int              previous_end;    /* the character that has ended the last row */
};

static void header_reject(const struct reader *reader)
{
    die("%s:%d: the first line must name each of the columns request, order, cabinet, amount_cents and door_closed "
        "once; save the table as CSV in UTF-8",
        reader->path, reader->row);
}

static void value_reject(const struct reader *reader, enum column column, const char *advice)
{
    const char *value = reader->cells[column];

    die("%s:%d: %s is \"%.*s\"; %s", reader->path, reader->row, names[column], (int)strcspn(value, "\r\n"), value,
        advice);
}

static void text_copy(const struct reader *reader, enum column column, char *to, size_t size)
{
    const char *value = reader->cells[column];

    if (*value == '\0')
        value_reject(reader, column, "fill it in, or remove the line");
    if (strlen(value) >= size)
        value_reject(reader, column, "the value is too long");
    strcpy(to, value);
}

/* Ids are compared as text. Two spellings of one order, such as 700001 and 700001.0, would be two charges. */
static void id_copy(const struct reader *reader, enum column column, char *to, size_t size)
{
    text_copy(reader, column, to, size);
    if (to[strspn(to, ID_CHARACTERS)] != '\0')
        value_reject(reader, column, "write only letters, digits, - and _, and format the column as text");
}

static int64_t amount_parse(const struct reader *reader)
{
    const char *value = reader->cells[AMOUNT_CENTS];

    errno = 0;
    int64_t amount = strtoll(value, NULL, 10);
    if (errno != 0 || amount <= 0 || value[strspn(value, DIGITS)] != '\0')
        value_reject(reader, AMOUNT_CENTS, "write whole cents above 0, in digits only");
    return amount;
}

static void cell_add(void *value, size_t length, void *arg)
{
    struct reader *reader = arg;

    reader->count++;
    reader->is_filled |= length > 0;
    for (enum column column = 0; column < COLUMNS; column++) {
        if (reader->width == 0 && length == strlen(value) && strcasecmp(value, names[column]) == 0) {
            if (reader->places[column] != 0)
                header_reject(reader);
            reader->places[column] = reader->count;
        } else if (reader->places[column] == reader->count) {
            free(reader->cells[column]);
            if ((reader->cells[column] = strdup(value)) == NULL)
                die("out of memory");
            if (strpbrk(value, "\r\n") != NULL)
                value_reject(reader, column,
                             "the value continues on the next line: close the quote, or remove the line break");
        }
    }
}

static void header_end(struct reader *reader)
{
    for (enum column column = 0; column < COLUMNS; column++)
        if (reader->places[column] == 0)
            header_reject(reader);
    reader->width = reader->count;
}

/* A row with more cells than the header may have a value that its separator has split, such as 34,77. */
static void request_add(const struct reader *reader)
{
    struct requests *requests = reader->requests;

    for (enum column column = 0; column < COLUMNS; column++)
        if (reader->count < reader->places[column] || reader->count > reader->width)
            die("%s:%d: %d values for %d columns; fill in each, and put quotes around one that has the separator",
                reader->path, reader->row, reader->count, reader->width);
    if ((requests->list = realloc(requests->list, (requests->count + 1) * sizeof *requests->list)) == NULL)
        die("out of memory");
    struct request *to = &requests->list[requests->count++];
    id_copy(reader, REQUEST, to->id, sizeof to->id);
    id_copy(reader, ORDER, to->order, sizeof to->order);
    text_copy(reader, CABINET, to->cabinet, sizeof to->cabinet);
    to->amount_cents = amount_parse(reader);
    text_copy(reader, DOOR_CLOSED, to->door_closed, sizeof to->door_closed);
}

/* libcsv also calls this for an empty line, and twice for CR LF. */
static void row_add(int end, void *arg)
{
    struct reader *reader = arg;

    if (reader->is_filled && reader->width == 0)
        header_end(reader);
    else if (reader->is_filled)
        request_add(reader);
    reader->row += reader->count != 0 || (end == '\n' && reader->previous_end != '\r');
    reader->count = 0;
    reader->is_filled = false;
    reader->previous_end = end;
}

void requests_read(struct requests *requests, const char *path)
{
    struct reader     reader = {.path = path, .requests = requests, .row = 1};
    struct csv_parser parser;
    char              bytes[4096] = "";
    FILE             *file = fopen(path, "re");

    *requests = (struct requests){NULL, 0};
    if (file == NULL || csv_init(&parser, CSV_APPEND_NULL | CSV_REPALL_NL) != 0)
        die("cannot read %s: %s", path, strerror(errno));
    size_t      count = fread(bytes, 1, sizeof bytes - 1, file);
    size_t      from = strncmp(bytes, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)) == 0 ? strlen(BYTE_ORDER_MARK) : 0;
    const char *separator = strpbrk(bytes, ",;\t"); /* the header's first */
    csv_set_delim(&parser, separator != NULL ? (unsigned char)*separator : CSV_COMMA);
    for (; count > 0; count = fread(bytes, 1, sizeof bytes, file), from = 0)
        if (csv_parse(&parser, bytes + from, count - from, cell_add, row_add, &reader) != count - from)
            die("out of memory");
    if (ferror(file))
        die("cannot read %s: %s", path, strerror(errno));
    csv_fini(&parser, cell_add, row_add, &reader);
    csv_free(&parser);
    fclose(file);
    for (enum column column = 0; column < COLUMNS; column++)
        free(reader.cells[column]);
    if (requests->count == 0)
        die("%s: the file contains no requests", path);
}

void requests_free(struct requests *requests)
{
    free(requests->list);
    *requests = (struct requests){NULL, 0};
}
