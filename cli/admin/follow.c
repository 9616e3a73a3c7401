/* SPDX-License-Identifier: MIT */
/* A poll misses a holder that comes and goes between two listings. Claim ids tell holders apart, since not every
 * store has fences. */
#include "admin/follow.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/holder.h"
#include "common/log.h"
#include "common/store.h"
#include "common/table.h"

#define POLL_MS 500

/* One listing. */
struct sighting {
    bool     json;
    FILE    *holders; /* their part of the line */
    size_t   count;
    uint64_t identity; /* of the claims, in any order */
};

static uint64_t hash_of(const char *claim, size_t size)
{
    uint64_t hash = 1;

    for (size_t i = 0; i < size && claim[i] != '\0'; i++)
        hash = hash * 1000003 + (unsigned char)claim[i];
    return hash;
}

static void put_json_text(FILE *out, const char *key, const char *field, size_t size)
{
    char *text = cell_text(field, strnlen(field, size), true);

    fprintf(out, "\"%s\": \"", key);
    for (const unsigned char *at = (unsigned char *)text; at != NULL && *at != '\0'; at++)
        fprintf(out, *at < ' ' || *at == '"' || *at == '\\' ? "\\u%04x" : "%c", *at);
    fputs("\", ", out);
    free(text);
}

static void put_json(FILE *out, const hf_entry *entry)
{
    const hf_holder *holder = &entry->holder;

    fputc('{', out);
    put_json_text(out, "claim", entry->claim, sizeof(entry->claim));
    put_json_text(out, "host", holder->host, sizeof(holder->host));
    put_json_text(out, "program", holder->program, sizeof(holder->program));
    put_json_text(out, "note", holder->note, sizeof(holder->note));
    fprintf(out, "\"pid\": %" PRId64 ", \"fence\": %" PRId64 ", \"since_ms\": %" PRId64 "}", holder->pid, entry->fence,
            holder->since_ms);
}

static bool add_holder(const hf_entry *entry, void *arg)
{
    struct sighting *seen = arg;
    char            *text = NULL;

    if (!entry->held)
        return true;
    seen->identity += hash_of(entry->claim, sizeof(entry->claim));
    fputs(seen->count++ > 0 ? ", " : seen->json ? "" : " ", seen->holders);
    if (seen->json)
        put_json(seen->holders, entry);
    else if ((text = holder_format(&entry->holder)) != NULL)
        fputs(text, seen->holders);
    free(text);
    return true;
}

static void print_line(bool json, const char *state, const char *holders)
{
    int64_t now_ms = clock_epoch_ms();
    char    time[32];

    if (json)
        printf("{\"time_ms\": %" PRId64 ", \"state\": \"%s\", \"holders\": [%s]}\n", now_ms, state, holders);
    else
        printf("%s %s%s\n", holder_time(now_ms, time, sizeof(time)), state, holders);
}

struct last_line {
    const char *state;
    uint64_t    identity;
};

/* Returns -1 to continue, or an exit code. */
static int look(hf_client *client, const struct admin_options *options, struct last_line *last)
{
    char           *holders = NULL;
    size_t          size;
    hf_error        err;
    struct sighting seen = {.json = options->json, .holders = open_memstream(&holders, &size)};

    if (seen.holders == NULL)
        return log_errno("cannot list the holders");
    int status = hf_list(client, options->operand, add_holder, &seen, &err);
    fclose(seen.holders);
    struct last_line now = {"unknown", 0};
    if (status == HF_OK)
        now = (struct last_line){seen.count > 0 ? "held" : "free", seen.identity};
    if (strcmp(now.state, last->state) != 0 || now.identity != last->identity)
        print_line(options->json, now.state, status == HF_OK && holders != NULL ? holders : "");
    free(holders);
    enum patience patience = last->state[0] != '\0' ? PATIENCE_BEGUN : PATIENCE_FRESH;
    *last = now;
    if (fflush(stdout) != 0)
        return log_errno("cannot write to standard output");
    return status == HF_OK || store_may_recover(status, &err, patience) ? -1 : log_error(&err);
}

int follow(hf_client *client, const struct admin_options *options)
{
    struct last_line last = {"", 0};
    int              code;

    while ((code = look(client, options, &last)) < 0)
        poll(NULL, 0, POLL_MS);
    return code;
}
