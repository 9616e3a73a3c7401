/* SPDX-License-Identifier: MIT */

/*
 * Reads settlement requests from a CSV file, with libcsv. A doubtful value ends the program, because a misread request
 * would leave an order uncharged or charge a wrong amount.
 */
#include "support/requests.h"

#include "support/die.h"

#include <csv.h>
#include <errno.h>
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
    struct request   request; /* of the current row */
    int              row, column;
    int              previous_end; /* the character that has ended the last row */
};

static void header_reject(const struct reader *reader)
{
    die("%s:1: the first line must be \"request,order,cabinet,amount_cents,door_closed\"; save the table as CSV in "
        "UTF-8, with commas as the separator",
        reader->path);
}

static void value_reject(const struct reader *reader, const char *value, const char *advice)
{
    die("%s:%d: %s is \"%.*s\"; %s", reader->path, reader->row, names[reader->column], (int)strcspn(value, "\r\n"),
        value, advice);
}

static void text_copy(const struct reader *reader, const char *value, char *to, size_t size)
{
    if (*value == '\0')
        value_reject(reader, value, "fill it in, or remove the line");
    if (strpbrk(value, "\r\n") != NULL)
        value_reject(reader, value, "the value continues on the next line: close the quote, or remove the line break");
    if (strlen(value) >= size)
        value_reject(reader, value, "the value is too long");
    strcpy(to, value);
}

/* Ids are compared as text. Two spellings of one order, such as 700001 and 700001.0, would be two charges. */
static void id_copy(const struct reader *reader, const char *value, char *to, size_t size)
{
    text_copy(reader, value, to, size);
    if (value[strspn(value, ID_CHARACTERS)] != '\0')
        value_reject(reader, value, "write only letters, digits, - and _, and format the column as text");
}

static int64_t amount_parse(const struct reader *reader, const char *value)
{
    errno = 0;
    int64_t amount = strtoll(value, NULL, 10);
    if (errno != 0 || amount <= 0 || value[strspn(value, DIGITS)] != '\0')
        value_reject(reader, value, "write whole cents above 0, in digits only");
    return amount;
}

static void cell_add(void *value, size_t length, void *arg)
{
    struct reader  *reader = arg;
    struct request *to = &reader->request;

    if (reader->row == 1) {
        if (reader->column == COLUMNS || length != strlen(value) || strcasecmp(value, names[reader->column]) != 0)
            header_reject(reader);
    } else if (reader->column == REQUEST) {
        id_copy(reader, value, to->id, sizeof to->id);
    } else if (reader->column == ORDER) {
        id_copy(reader, value, to->order, sizeof to->order);
    } else if (reader->column == CABINET) {
        text_copy(reader, value, to->cabinet, sizeof to->cabinet);
    } else if (reader->column == AMOUNT_CENTS) {
        to->amount_cents = amount_parse(reader, value);
    } else if (reader->column == DOOR_CLOSED) {
        text_copy(reader, value, to->door_closed, sizeof to->door_closed);
    }
    reader->column++;
}

/* libcsv also calls this for an empty line, and twice for CR LF. */
static void row_add(int end, void *arg)
{
    struct reader   *reader = arg;
    struct requests *requests = reader->requests;

    if (reader->row == 1 && reader->column != COLUMNS)
        header_reject(reader);
    if (reader->column != 0 && reader->column != COLUMNS)
        die("%s:%d: %d values for %d columns; fill in each, and put quotes around one that has a comma", reader->path,
            reader->row, reader->column, COLUMNS);
    if (reader->column != 0 && reader->row > 1) {
        requests->list = realloc(requests->list, (requests->count + 1) * sizeof *requests->list);
        if (requests->list == NULL)
            die("out of memory");
        requests->list[requests->count++] = reader->request;
    }
    reader->row += reader->column != 0 || (end == '\n' && reader->previous_end != '\r');
    reader->column = 0;
    reader->previous_end = end;
}

void requests_read(struct requests *requests, const char *path)
{
    struct reader     reader = {.path = path, .requests = requests, .row = 1};
    struct csv_parser parser;
    char              bytes[4096];
    FILE             *file = fopen(path, "re");

    *requests = (struct requests){NULL, 0};
    if (file == NULL || csv_init(&parser, CSV_APPEND_NULL | CSV_REPALL_NL) != 0)
        die("cannot read %s: %s", path, strerror(errno));
    size_t count = fread(bytes, 1, strlen(BYTE_ORDER_MARK), file);
    if (count == strlen(BYTE_ORDER_MARK) && memcmp(bytes, BYTE_ORDER_MARK, count) == 0)
        count = 0;
    do {
        if (csv_parse(&parser, bytes, count, cell_add, row_add, &reader) != count)
            die("out of memory");
    } while ((count = fread(bytes, 1, sizeof bytes, file)) > 0);
    if (ferror(file))
        die("cannot read %s: %s", path, strerror(errno));
    csv_fini(&parser, cell_add, row_add, &reader);
    csv_free(&parser);
    fclose(file);
    if (requests->count == 0)
        die("%s: the file contains no requests", path);
}

void requests_free(struct requests *requests)
{
    free(requests->list);
    *requests = (struct requests){NULL, 0};
}
