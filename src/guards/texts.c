/* SPDX-License-Identifier: MIT */
#include "guards/texts.h"

#include <string.h>
#include <strings.h>

#include <holdfast/guard.h>

static const char *canonical(const char *dialect)
{
    static const char *const aliases[][2] = {
        {"postgres", "postgresql"}, {"mariadb", "mysql"}, {"sqlite3", "sqlite"}, {"valkey", "redis"}};

    for (size_t i = 0; i < sizeof aliases / sizeof aliases[0]; i++)
        if (strcasecmp(dialect, aliases[i][0]) == 0)
            return aliases[i][1];
    return dialect;
}

static const char *find(const char *dialect, const char *name, size_t index)
{
    if (dialect == NULL)
        return NULL;
    dialect = canonical(dialect);
    for (const hf__guard_text *each = hf__guard_texts; each->text != NULL; each++)
        if (strcasecmp(each->dialect, dialect) == 0 && strcmp(each->name, name) == 0 && index-- == 0)
            return each->text;
    return NULL;
}

const char *hf_guard_schema(const char *dialect, size_t index)
{
    return find(dialect, "schema", index);
}

const char *hf_guard_replacement(size_t index)
{
    return find("mysql", "replace", index);
}

const char *hf_guard_statement(const char *dialect, const char *name)
{
    return name == NULL || strcmp(name, "schema") == 0 || strcmp(name, "replace") == 0 ? NULL : find(dialect, name, 0);
}
