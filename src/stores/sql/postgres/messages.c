/* SPDX-License-Identifier: MIT */
/* See messages.h. */
#include "stores/sql/postgres/messages.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

#define PREPARE "PREPARE "
#define EXECUTE "EXECUTE "
#define AS " AS "
#define ITEMS_MAX 16
#define NAME_SIZE 32

#define PACKET_BYTES 1100 /* IPv6 promises 1,280 on any path, and the headers of IP, TCP and TLS take the rest */
#define FRAMING_BYTES 60  /* the most that a pipeline adds to the text of a statement */

/* "hf_x(a,b)" in pieces. The items are types after PREPARE, and literals after EXECUTE. */
typedef struct call {
    char name[NAME_SIZE], *items[ITEMS_MAX];
    int  count;
} call;

/* Overwrites `text`. No literal of a batch contains a comma, a parenthesis or a quote (driver/batch.c). */
static call split_call(char *text)
{
    char *save = NULL, *item;
    call  split = {.count = 0};

    snprintf(split.name, sizeof split.name, "%s_bound", strtok_r(text, "(", &save));
    while (split.count < ITEMS_MAX && (item = strtok_r(NULL, ",)", &save)) != NULL)
        split.items[split.count++] = item;
    return split;
}

/* Text with unusual characters is a call of convert_from(), which only EXECUTE can evaluate. */
static bool has_only_literals(const char *execute)
{
    return strchr(execute, '(') == strrchr(execute, '(');
}

/* Removes the quotes, and a cast that follows them. */
static const char *value_of(char *literal)
{
    literal += literal[0] == '\'';
    literal[strcspn(literal, "'")] = '\0';
    return literal;
}

static Oid oid_of(const char *type)
{
    static const struct {
        const char *name;
        Oid         oid;
    } types[] = {{"bytea", 17}, {"bigint", 20}, {"int", 23}, {"text", 25}};

    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
        if (strcmp(type, types[i].name) == 0)
            return types[i].oid;
    HF_ASSERT(false, "the table has each type of the prepared statements");
    return InvalidOid;
}

/* Pgpool-II sends a SELECT to a standby, even after a write, unless the message begins with this comment. */
static char *for_primary(const char *sql)
{
    char *message;

    return asprintf(&message, "/*NO LOAD BALANCE*/%s", sql) < 0 ? NULL : message;
}

/* `text` is "hf_x(int,text) AS body". */
static bool send_parse(PGconn *pg, char *text)
{
    char *as = strstr(text, AS), *body = for_primary(as + strlen(AS));
    Oid   types[ITEMS_MAX];

    *as = '\0';
    call head = split_call(text);
    for (int i = 0; i < head.count; i++)
        types[i] = oid_of(head.items[i]);
    bool sent = body != NULL && PQsendPrepare(pg, head.name, body, head.count, types);
    free(body);
    return sent;
}

/* `text` is "hf_x(1,'a')". */
static bool send_bind(PGconn *pg, char *text)
{
    call        execute = split_call(text);
    const char *values[ITEMS_MAX];

    for (int i = 0; i < execute.count; i++)
        values[i] = value_of(execute.items[i]);
    return PQsendQueryPrepared(pg, execute.name, execute.count, values, NULL, NULL, 0);
}

static bool send_text(PGconn *pg, const char *sql)
{
    char *message = for_primary(sql);
    bool  sent = message != NULL && PQsendQueryParams(pg, message, 0, NULL, NULL, NULL, NULL, 0);

    free(message);
    return sent;
}

bool hf__pg_send_simple(PGconn *pg, const char *sql)
{
    char *message = for_primary(sql);
    bool  sent = message != NULL && PQexitPipelineMode(pg) && PQsendQuery(pg, message);

    free(message);
    return sent;
}

/* Overwrites `sql`. */
static bool send_statement(PGconn *pg, char *sql, bool binds)
{
    char *start = sql + strspn(sql, " ");

    if (binds && strncmp(start, PREPARE, strlen(PREPARE)) == 0)
        return send_parse(pg, start + strlen(PREPARE));
    if (binds && strncmp(start, EXECUTE, strlen(EXECUTE)) == 0 && has_only_literals(start))
        return send_bind(pg, start + strlen(EXECUTE));
    return send_text(pg, sql);
}

bool hf__pg_send_pipeline(PGconn *pg, const char *sql, bool binds)
{
    char *copy = strdup(sql), *save = NULL;
    bool  sent = copy != NULL && PQenterPipelineMode(pg);

    for (char *from = copy, *at; sent && (at = strtok_r(from, ";", &save)) != NULL; from = NULL)
        sent = send_statement(pg, at, binds);
    free(copy);
    return sent && PQpipelineSync(pg);
}

bool hf__pg_fits_one_packet(const char *sql)
{
    size_t bytes = strlen(sql);

    for (const char *at = sql; (at = strchr(at, ';')) != NULL; at++)
        bytes += FRAMING_BYTES;
    return bytes <= PACKET_BYTES;
}
