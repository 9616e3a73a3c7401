/* SPDX-License-Identifier: MIT */
#include "doctor/shared/definitions.h"

#include <ctype.h>
#include <inttypes.h>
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

/* MySQL and MariaDB each take their own kind of comment for code, and store that code without the comment's marks. */
typedef enum reading { AS_WRITTEN, AS_MARIADB, AS_MYSQL } reading;

/* The length of what does not count at the start of `sql`. */
static size_t ignored_length(const char *sql, reading way)
{
    static const char *const removed[] = {"_ascii", "_binary", "_utf8mb4", "/*M!", "*/"};

    if (strcmp(sql, ";") == 0) /* in a request with several statements, MySQL stores it after a block with a label */
        return 1;
    if (begins_with(sql, "-- "))
        return strcspn(sql, "\n");
    if (way == AS_MYSQL && begins_with(sql, "/*!80000"))
        return strlen("/*!80000");
    if (way == AS_MYSQL && *sql == '\'') /* its catalog shows a doubled quote as one */
        return 1;
    if (begins_with(sql, "/*") && !(way == AS_MARIADB && begins_with(sql, "/*M!")) && strstr(sql + 2, "*/") != NULL)
        return (size_t)(strstr(sql + 2, "*/") - sql);
    for (size_t i = 0; i < sizeof removed / sizeof removed[0]; i++)
        if (begins_with(sql, removed[i]))
            return strlen(removed[i]);
    return isspace((unsigned char)*sql) ? 1 : 0;
}

/* FNV-1a of the characters that count. */
static uint64_t fingerprint(const char *sql, reading way)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    while (*sql != '\0') {
        size_t ignored = ignored_length(sql, way);

        if (ignored == 0)
            hash = (hash ^ (unsigned char)*sql++) * UINT64_C(0x100000001b3);
        sql += ignored;
    }
    return hash;
}

bool hf__is_same_sql(const char *ours, const char *stored)
{
    uint64_t found = fingerprint(stored, AS_WRITTEN);

    return found == fingerprint(ours, AS_WRITTEN) || found == fingerprint(ours, AS_MARIADB) ||
           fingerprint(stored, AS_MYSQL) == fingerprint(ours, AS_MYSQL);
}

bool hf__is_listed_sql(const char *list, const char *name, const char *stored)
{
    char line[96];

    snprintf(line, sizeof line, "\n%s %016" PRIx64, name, fingerprint(stored, AS_WRITTEN));
    return strstr(list, line) != NULL;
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
