/* SPDX-License-Identifier: MIT */
/* See pooled.h. */
#include "stores/postgres/pooled.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/postgres/dialect.h"

/* Claims are short-lived rows, and only a plain index scan marks dead index entries. The planner's statistics are
 * too poor to choose that scan, so the others are disabled. */
#define SETTINGS(local)                                                                                                \
    "SELECT set_config('default_transaction_isolation','read committed'," local                                        \
    "),set_config('default_transaction_read_only','off'," local "),set_config('client_min_messages','error'," local    \
    "),set_config('lock_timeout','1s'," local "),set_config('statement_timeout','0'," local                            \
    "),set_config('idle_in_transaction_session_timeout','5s'," local "),set_config('TimeZone','UTC'," local            \
    "),set_config('bytea_output','hex'," local "),set_config('enable_bitmapscan','off'," local                         \
    "),set_config('enable_seqscan','off'," local "),set_config('jit','off'," local                                     \
    "),set_config('plan_cache_mode','force_generic_plan'," local                                                       \
    "),set_config('standard_conforming_strings','on'," local ")"

#define ADDED " " /* prefix of inserted statements; no statement of a batch has it */
#define BEGIN "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE;"

/* A pooler does not pass on a search_path in the options of a connection, so schema= is a setting like the others. */
static char *settings(bool local, const char *search_path)
{
    const char *fixed = local ? SETTINGS("true") : SETTINGS("false");
    char       *text;

    if (search_path == NULL)
        return strdup(fixed);
    return asprintf(&text, "%s,set_config('search_path','%s',%s)", fixed, search_path, local ? "true" : "false") < 0
               ? NULL
               : text;
}

char *hf__pg_session_settings(const char *search_path)
{
    return settings(false, search_path);
}

bool hf__pg_is_added(const char *statement)
{
    return statement[0] == ADDED[0];
}

static bool begins_with(const char *text, const char *word)
{
    return strncmp(text, word, strlen(word)) == 0;
}

/* Finds item `number` (from 1) of a comma-separated list. An item may contain parentheses and quotes. */
static const char *item_of(const char *list, int number, int *len)
{
    const char *from = list, *at = list;
    bool        quoted = false;

    for (int depth = 0; *at != '\0'; at++) {
        quoted = quoted != (*at == '\'');
        if (quoted)
            continue;
        if ((*at == ',' || *at == ')') && depth == 0) {
            if (--number == 0 || *at == ')')
                break;
            from = at + 1;
        }
        depth += (*at == '(') - (*at == ')');
    }
    *len = (int)(at - from);
    return from;
}

/* Expands "EXECUTE hf_x(a,b)" to the body of that prepared statement, with the arguments substituted. */
static void expand_execute(FILE *to, const char *execute)
{
    const char *name = execute + strlen("EXECUTE "), *arguments = strchr(name, '(') + 1;
    const char *prepared = memmem(hf__postgres_prepare, strlen(hf__postgres_prepare), name, (size_t)(arguments - name));
    const char *types = prepared + (arguments - name), *body = strstr(types, " AS ") + strlen(" AS ");

    for (const char *at = body; *at != ';'; at++) {
        char *end;
        int   number = at[0] == '$' ? (int)strtol(at + 1, &end, 10) : 0, len, type_len;
        if (number == 0) {
            fputc(*at, to);
            continue;
        }
        const char *argument = item_of(arguments, number, &len), *type = item_of(types, number, &type_len);
        fprintf(to, "(%.*s)::%.*s", len, argument, type_len, type);
        at = end - 1;
    }
}

static void put(FILE *to, const char *statement, bool open, const char *set_local)
{
    if (!open)
        fprintf(to, ADDED BEGIN ADDED "%s;", set_local);
    if (begins_with(statement, HF__PG_EXECUTE))
        expand_execute(to, statement);
    else
        fputs(statement, to);
    fputs(open ? ";" : ";" ADDED "COMMIT;", to);
}

/* Closes a stream of open_memstream(). Returns its text, or NULL if memory has run out. */
static char *finish_text(FILE *stream, char **text)
{
    bool failed = ferror(stream) != 0;

    if (fclose(stream) == 0 && !failed)
        return *text;
    free(*text);
    return NULL;
}

char *hf__pg_pooled(const char *text, size_t len, const char *search_path)
{
    char  *copy = strndup(text, len), *set_local = settings(true, search_path), *save = NULL, *all = NULL;
    size_t size;
    FILE  *to = copy != NULL && set_local != NULL ? open_memstream(&all, &size) : NULL;
    bool   open = false;

    for (char *at = to != NULL ? strtok_r(copy, ";", &save) : NULL; at != NULL; at = strtok_r(NULL, ";", &save)) {
        if (begins_with(at, "BEGIN")) {
            fprintf(to, BEGIN ADDED "%s;", set_local);
            open = true;
        } else if (begins_with(at, "COMMIT") || begins_with(at, "ROLLBACK")) {
            fprintf(to, "%s;", at);
            open = false;
        } else {
            put(to, at, open, set_local);
        }
    }
    free(copy);
    free(set_local);
    return to != NULL ? finish_text(to, &all) : NULL;
}

char *hf__pg_with_prepare(const char *text, size_t len)
{
    char  *all = NULL;
    size_t size;
    FILE  *to = open_memstream(&all, &size);

    if (to == NULL)
        return NULL;
    for (const char *at = hf__postgres_prepare; *at != '\0'; at += strcspn(at, ";") + 1)
        fprintf(to, ADDED "%.*s;", (int)strcspn(at, ";"), at);
    fprintf(to, "%.*s;", (int)len, text);
    return finish_text(to, &all);
}
