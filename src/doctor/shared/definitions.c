/* SPDX-License-Identifier: MIT */
#include "doctor/shared/definitions.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <holdfast/guard.h>

#define SHOWN_MAX 3

bool hf__next_object(const char *dialect, size_t *index, hf__object *object)
{
    for (const char *sql; (sql = hf_guard_schema(dialect, (*index)++)) != NULL;) {
        sql = strstr(sql, "CREATE ");
        if (sql != NULL && sscanf(sql, "CREATE %15s IF NOT EXISTS %64[a-z0-9_]", object->type, object->name) == 2) {
            object->text = strstr(sql, object->name);
            return true;
        }
    }
    return false;
}

bool hf__copy_row(void *text, const hf__sql_value *columns, int count)
{
    char **copy = text;

    if (count > 0 && *copy == NULL && (*copy = calloc(1, columns[0].len + 1)) != NULL)
        memcpy(*copy, columns[0].bytes, columns[0].len);
    return true;
}

static bool begins_with(const char *sql, const char *word)
{
    return strncmp(sql, word, strlen(word)) == 0;
}

/* Releases word LK002 and LK014 differently, and an installation keeps the routine or trigger that it finds. */
static size_t advice_length(const char *sql)
{
    if (begins_with(sql, "'LK002', ") || begins_with(sql, "'holdfast LK002: ")) {
        const char *end = strstr(sql, ".md'");

        return end == NULL ? 0 : (size_t)(end - sql) + strspn(end, ".md')");
    }
    return begins_with(sql, "holdfast LK014: ") ? strcspn(sql, "'") : 0;
}

/* The length of what does not count at the start of `sql`. MariaDB takes a comment that begins with M! for code. */
static size_t filler_length(const char *sql, bool is_mariadb)
{
    /* The procedures of 0.7.0 lack the last two. */
    static const char *const fillers[] = {"_ascii",      "_binary", "_utf8mb4", "/*M!", "*/", "DECLARE `X''` INT;",
                                          "WHERE id = 1"};

    if (begins_with(sql, "-- "))
        return strcspn(sql, "\n");
    if (!is_mariadb && begins_with(sql, "/*") && strstr(sql + 2, "*/") != NULL)
        return (size_t)(strstr(sql + 2, "*/") - sql);
    for (size_t i = 0; i < sizeof fillers / sizeof fillers[0]; i++)
        if (begins_with(sql, fillers[i]))
            return strlen(fillers[i]);
    return isspace((unsigned char)*sql) ? 1 : advice_length(sql);
}

static char next_character(const char **sql, bool is_mariadb)
{
    for (size_t length; (length = filler_length(*sql, is_mariadb)) > 0;)
        *sql += length;
    return *(*sql)++;
}

static bool matches(const char *ours, const char *stored, bool is_mariadb)
{
    for (char each; (each = next_character(&ours, is_mariadb)) == next_character(&stored, is_mariadb);)
        if (each == '\0')
            return true;
    return false;
}

bool hf__is_same_sql(const char *ours, const char *stored)
{
    return matches(ours, stored, false) || matches(ours, stored, true);
}

void hf__names_add(hf__names *names, const char *name)
{
    size_t used = strlen(names->text);

    if (names->count++ < SHOWN_MAX)
        snprintf(names->text + used, sizeof names->text - used, "%s%s", used > 0 ? ", " : "", name);
}

void hf__names_report(const hf__names *names, hf__exam *exam, int severity, const char *topic, const char *fact,
                      const char *remedy)
{
    char more[32] = "";

    if (names->count > SHOWN_MAX)
        snprintf(more, sizeof more, " and %d more", names->count - SHOWN_MAX);
    if (names->count > 0)
        hf__report(&exam->findings, severity, topic, "%s %s%s; %s", fact, names->text, more, remedy);
}

void hf__report_objects(hf__exam *exam, const hf__names *missing, const hf__names *altered)
{
    hf__names_report(missing, exam, HF_DANGER, "schema", "the schema is old or incomplete, and lacks",
                     "install it again");
    hf__names_report(altered, exam, HF_DANGER, "schema", "the schema was altered in",
                     "drop what was altered, and install the schema again");
    if (missing->count + altered->count == 0)
        hf__report(&exam->findings, HF_FINE, "schema", "the schema is current");
}
