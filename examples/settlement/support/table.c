/* SPDX-License-Identifier: MIT */

/* Reads a CSV file: converts the text to UTF-8, then parses it with libcsv. */
#include "support/table.h"

#include "support/die.h"

#include <csv.h>
#include <errno.h>
#include <iconv.h>
#include <string.h>

struct text {
    char  *bytes;
    size_t count;
};

static void *xrealloc(void *list, size_t size)
{
    list = realloc(list, size);
    if (list == NULL)
        die("out of memory");
    return list;
}

static struct text text_load(const char *path)
{
    struct text text = {NULL, 0};
    size_t      capacity = 0, got;
    FILE       *file = fopen(path, "re");
    if (file == NULL)
        die("cannot read %s: %s", path, strerror(errno));
    do {
        if (text.count == capacity)
            text.bytes = xrealloc(text.bytes, capacity = capacity * 2 + 4096);
        got = fread(text.bytes + text.count, 1, capacity - text.count, file);
        text.count += got;
    } while (got > 0);
    if (ferror(file))
        die("cannot read %s: %s", path, strerror(errno));
    fclose(file);
    return text;
}

/* Detects UTF-16 by its byte-order mark or by a zero byte in the first character. Returns NULL otherwise. */
static const char *utf16_of(const struct text *text)
{
    const unsigned char *bytes = (const unsigned char *)text->bytes;
    if (text->count < 2)
        return NULL;
    if ((bytes[0] == 0xff && bytes[1] == 0xfe) || (bytes[0] != 0 && bytes[1] == 0))
        return "UTF-16LE";
    if ((bytes[0] == 0xfe && bytes[1] == 0xff) || (bytes[0] == 0 && bytes[1] != 0))
        return "UTF-16BE";
    return NULL;
}

static void text_convert(struct text *text, const char *encoding, const char *path)
{
    size_t      capacity = text->count * 2, left = capacity, unread = text->count;
    struct text utf8 = {xrealloc(NULL, capacity), 0};
    char       *in = text->bytes, *out = utf8.bytes;
    iconv_t     converter = iconv_open("UTF-8", encoding);
    if (converter == (iconv_t)-1 || iconv(converter, &in, &unread, &out, &left) == (size_t)-1)
        die("%s: cannot be read as %s; save it as UTF-8", path, encoding);
    iconv_close(converter);
    utf8.count = capacity - left;
    free(text->bytes);
    *text = utf8;
}

static struct text text_read(const char *path)
{
    static const char mark[] = "\xef\xbb\xbf";
    struct text       text = text_load(path);
    const char       *encoding = utf16_of(&text);
    if (encoding != NULL)
        text_convert(&text, encoding, path);
    if (text.count >= strlen(mark) && memcmp(text.bytes, mark, strlen(mark)) == 0)
        memset(text.bytes, ' ', strlen(mark));
    if (text.count > 0 && memchr(text.bytes, '\0', text.count) != NULL)
        die("%s: not a text file; save the table as CSV", path);
    return text;
}

/* State for libcsv's callbacks. */
struct parse {
    struct table    *table;
    struct table_row row; /* the current row */
    int              line;
};

static void cell_add(void *bytes, size_t count, void *arg)
{
    static const char blanks[] = " \t\r\n";
    struct parse     *parse = arg;
    const char       *cell = bytes; /* ends with NUL: CSV_APPEND_NULL */
    size_t            before = strspn(cell, blanks);
    while (count > before && strchr(blanks, cell[count - 1]) != NULL)
        count--;
    parse->row.cells = xrealloc(parse->row.cells, (parse->row.count + 1) * sizeof *parse->row.cells);
    parse->row.cells[parse->row.count] = strndup(cell + before, count - before);
    if (parse->row.cells[parse->row.count++] == NULL)
        die("out of memory");
}

static void row_free(struct table_row *row)
{
    for (size_t i = 0; i < row->count; i++)
        free(row->cells[i]);
    free(row->cells);
}

/* libcsv also calls this for empty lines, and twice for CR LF. That keeps the line number of each row correct. */
static void row_add(int end, void *arg)
{
    struct parse *parse = arg;
    struct table *table = parse->table;
    (void)end;
    while (parse->row.count > 0 && *parse->row.cells[parse->row.count - 1] == '\0')
        free(parse->row.cells[--parse->row.count]);
    if (parse->row.count > 0) {
        table->rows = xrealloc(table->rows, (table->count + 1) * sizeof *table->rows);
        table->rows[table->count++] = parse->row;
    } else {
        row_free(&parse->row);
    }
    parse->row = (struct table_row){0, 0, NULL};
}

/* Returns the length of the first line, including its line ending. */
static size_t line_length(const char *bytes, size_t count)
{
    size_t i = 0;
    while (i < count && bytes[i] != '\n' && bytes[i] != '\r')
        i++;
    if (i + 1 < count && bytes[i] == '\r' && bytes[i + 1] == '\n')
        i++;
    return i < count ? i + 1 : count;
}

/* Feeds the parser line by line, to record where each row begins. */
void table_read(struct table *table, const char *path, char separator)
{
    struct text       text = text_read(path);
    struct parse      parse = {.table = table};
    struct csv_parser parser;
    *table = (struct table){NULL, 0, 0};
    if (csv_init(&parser, CSV_APPEND_NULL | CSV_REPALL_NL) != 0)
        die("out of memory");
    csv_set_delim(&parser, (unsigned char)separator);
    for (size_t at = 0, length; at < text.count; at += length) {
        length = line_length(text.bytes + at, text.count - at);
        parse.line++;
        if (parse.row.line == 0)
            parse.row.line = parse.line;
        if (csv_parse(&parser, text.bytes + at, length, cell_add, row_add, &parse) != length)
            die("out of memory");
    }
    csv_set_opts(&parser, CSV_APPEND_NULL | CSV_STRICT | CSV_STRICT_FINI); /* detects an unclosed quote */
    if (csv_fini(&parser, cell_add, row_add, &parse) != 0)
        table->open_quote = parse.row.line;
    row_free(&parse.row);
    csv_free(&parser);
    free(text.bytes);
}

void table_free(struct table *table)
{
    for (size_t i = 0; i < table->count; i++)
        row_free(&table->rows[i]);
    free(table->rows);
    *table = (struct table){NULL, 0, 0};
}
