/* SPDX-License-Identifier: MIT */
/* See pooled.h. */
#include "stores/sql/postgres/pooled.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "stores/sql/postgres/dialect.h"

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

/* The server ends the session of a dead machine after a minute, where Linux would take two hours. Such sessions would
 * use up max_connections, and one that is stuck in a long reply would keep a snapshot that stops vacuum. */
#define KEEPALIVE                                                                                                      \
    ",set_config('tcp_keepalives_idle','30',false),set_config('tcp_keepalives_interval','10',false)"                   \
    ",set_config('tcp_keepalives_count','3',false),set_config('tcp_user_timeout','60000',false)"

#define ADDED " " /* prefix of inserted statements; no statement of a batch has it */
#define BEGIN "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE;"

/* A pooler does not pass on a search_path in the options of a connection, so schema= is a setting like the others. */
static char *settings(bool local, const char *search_path)
{
    const char *fixed = local ? SETTINGS("true") : SETTINGS("false") KEEPALIVE;
    char       *text;

    if (search_path == NULL)
        return strdup(fixed);
    return asprintf(&text, "%s,set_config('search_path',E'%s',%s)", fixed, search_path, local ? "true" : "false") < 0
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

/* Finds the types of the parameters in the PREPARE command for "EXECUTE hf_x(a,b)". */
static const char *types_of(const char *execute)
{
    const char *name = execute + strlen("EXECUTE ");
    size_t      len = strcspn(name, "(") + 1;

    return (const char *)memmem(hf__postgres_prepare, strlen(hf__postgres_prepare), name, len) + len;
}

static const char *body_after(const char *types)
{
    return strstr(types, " AS ") + strlen(" AS ");
}

/* Expands "EXECUTE hf_x(a,b)" to the body of that prepared statement, with the arguments substituted. */
static void expand_execute(hf__buffer *to, const char *execute)
{
    const char *arguments = strchr(execute, '(') + 1, *types = types_of(execute);

    for (const char *at = body_after(types); *at != ';'; at++) {
        char *end;
        int   number = at[0] == '$' ? (int)strtol(at + 1, &end, 10) : 0, len, type_len;
        if (number == 0) {
            hf__buffer_add(to, at, 1);
            continue;
        }
        const char *argument = item_of(arguments, number, &len), *type = item_of(types, number, &type_len);
        hf__buffer_print(to, "(%.*s)::%.*s", len, argument, type_len, type);
        at = end - 1;
    }
}

static bool only_reads(const char *statement)
{
    if (begins_with(statement, HF__PG_EXECUTE))
        statement = body_after(types_of(statement));
    return begins_with(statement, "SELECT") || begins_with(statement, "SHOW") || begins_with(statement, "LISTEN");
}

typedef struct writer {
    hf__buffer           *to;
    const hf__pg_rewrite *how;
    char                 *set_local; /* only behind a pooler */
    bool                  open;      /* the batch has begun a transaction */
} writer;

static void put_unprepared_check(const writer *w, const char *prefix)
{
    char check[HF__PG_FREEZE_SQL_SIZE];

    hf__pg_freeze_check(check, w->how->sight, w->how->pooled);
    hf__buffer_print(w->to, ADDED "%s%s;", prefix, check);
}

static void put_check(const writer *w)
{
    if (w->how->prepared)
        hf__buffer_print(w->to, ADDED "EXECUTE hf_frozen;");
    else
        put_unprepared_check(w, "");
}

static void put_prepare(const writer *w)
{
    for (const char *at = hf__postgres_prepare; *at != '\0'; at += strcspn(at, ";") + 1)
        hf__buffer_print(w->to, ADDED "%.*s;", (int)strcspn(at, ";"), at);
    put_unprepared_check(w, "PREPARE hf_frozen AS ");
}

static void put_plain(const writer *w, const char *statement)
{
    if (w->how->pooled && begins_with(statement, HF__PG_EXECUTE))
        expand_execute(w->to, statement);
    else
        hf__buffer_print(w->to, "%s", statement);
    hf__buffer_print(w->to, ";");
}

static void put_begin(const writer *w, const char *statement)
{
    if (w->how->pooled)
        hf__buffer_print(w->to, BEGIN ADDED "%s;", w->set_local);
    else
        put_plain(w, statement);
    put_check(w);
}

/* For a statement outside BEGIN and COMMIT. The server would make one transaction of it and all that follow, so a write
 * gets its own unless it is the last. */
static void put_alone(const writer *w, const char *statement, bool is_last)
{
    bool writes = !only_reads(statement), enclosed = w->how->pooled || (writes && !is_last);

    if (enclosed)
        hf__buffer_print(w->to, ADDED "%s", w->how->pooled ? BEGIN : "BEGIN;");
    if (w->how->pooled)
        hf__buffer_print(w->to, ADDED "%s;", w->set_local);
    if (writes)
        put_check(w);
    put_plain(w, statement);
    if (enclosed)
        hf__buffer_print(w->to, ADDED "COMMIT;");
}

static void put(writer *w, const char *statement, bool is_last)
{
    bool begins = begins_with(statement, "BEGIN");
    bool ends = begins_with(statement, "COMMIT") || begins_with(statement, "ROLLBACK");

    if (begins)
        put_begin(w, statement);
    else if (ends || w->open)
        put_plain(w, statement);
    else
        put_alone(w, statement, is_last);
    w->open = begins || (w->open && !ends);
}

static void put_all(writer *w, char *text)
{
    char *save = NULL, *next;

    if (!w->how->sight->known)
        hf__buffer_print(w->to, ADDED "%s;", hf__pg_sight_query);
    if (w->how->prepares)
        put_prepare(w);
    for (char *at = strtok_r(text, ";", &save); at != NULL; at = next) {
        next = strtok_r(NULL, ";", &save);
        put(w, at, next == NULL);
    }
}

char *hf__pg_rewritten(const char *text, size_t len, const hf__pg_rewrite *how)
{
    hf__buffer all = {.bytes = NULL};
    char      *copy = strndup(text, len);
    writer     w = {.to = &all, .how = how, .set_local = how->pooled ? settings(true, how->search_path) : NULL};

    if (copy != NULL && (w.set_local != NULL || !how->pooled) && hf__buffer_add(&all, "", 0))
        put_all(&w, copy);
    free(copy);
    free(w.set_local);
    if (all.failed)
        hf__buffer_finish(&all);
    return all.bytes;
}
