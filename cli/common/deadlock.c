/* SPDX-License-Identifier: MIT */
/* A depth-first search over edges that are sorted by their waiting process. */
#include "common/deadlock.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/companion.h"
#include "common/job.h"
#include "common/text.h"

#define DEPTH_MAX 64

struct wait_edge {
    hf_holder from, to;
    char     *name; /* for which `from` waits; NULL: `to` runs inside the command of `from` */
    bool      visited;
};

struct path {
    struct wait_edge *edges[DEPTH_MAX];
    size_t            start, length; /* the cycle begins at `start` */
};

static int compare_processes(const hf_holder *a, const hf_holder *b)
{
    if (a->pid != b->pid)
        return a->pid < b->pid ? -1 : 1;
    return strncmp(a->host, b->host, sizeof(a->host));
}

static int by_waiter(const void *a, const void *b)
{
    return compare_processes(&((const struct wait_edge *)a)->from, &((const struct wait_edge *)b)->from);
}

/* The capacity is the next power of two. */
static void add_edge(struct waits *waits, const hf_holder *from, const hf_holder *to, const char *name)
{
    size_t            count = waits->count;
    struct wait_edge *edges = waits->edges;
    char             *copy = NULL;

    if (compare_processes(from, to) == 0)
        return;
    if ((count & (count - 1)) == 0 && (edges = reallocarray(edges, count > 0 ? 2 * count : 1, sizeof(*edges))) == NULL)
        return;
    waits->edges = edges;
    if (name == NULL || (copy = strdup(name)) != NULL)
        edges[waits->count++] = (struct wait_edge){*from, *to, copy, false};
}

/* Any holder of a semaphore may free a waiter, and no process stands behind a token. */
void waits_add(struct waits *waits, const hf_entry *entry)
{
    hf_holder outer = entry->holder;

    if (strlen(waits->name) != entry->name_len || memcmp(waits->name, entry->name, entry->name_len) != 0) {
        size_t length = entry->name_len < HF_NAME_MAX ? entry->name_len : HF_NAME_MAX;
        memcpy(waits->name, entry->name, length);
        waits->name[length] = '\0';
        waits->holder_count = 0;
    }
    if (entry->holder.pid <= 0 || entry->detached || (entry->mode == HF_MODE_COUNTED && entry->limit > 1))
        return;
    if (companion_read_number(waits->name, COMPANION_INSIDE, &outer.pid))
        add_edge(waits, &outer, &entry->holder, NULL);
    else if (entry->held && waits->holder_count < DEADLOCK_HOLDERS_MAX)
        waits->holders[waits->holder_count++] = entry->holder;
    for (size_t i = 0; !entry->held && i < waits->holder_count; i++)
        add_edge(waits, &entry->holder, &waits->holders[i], waits->name);
}

static size_t first_edge_of(const struct waits *waits, const hf_holder *process)
{
    size_t low = 0, high = waits->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_processes(&waits->edges[middle].from, process) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns true if the path, with this edge, leads to a cycle. */
/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static bool follow(const struct waits *waits, struct path *path, struct wait_edge *edge)
{
    if (edge->visited || path->length == DEPTH_MAX)
        return false;
    edge->visited = true;
    path->edges[path->length++] = edge;
    for (path->start = 0; path->start < path->length; path->start++)
        if (compare_processes(&path->edges[path->start]->from, &edge->to) == 0)
            return true;
    for (size_t i = first_edge_of(waits, &edge->to);
         i < waits->count && compare_processes(&waits->edges[i].from, &edge->to) == 0; i++)
        if (follow(waits, path, &waits->edges[i]))
            return true;
    path->length--;
    return false;
}

static void put_process(FILE *out, const hf_holder *process)
{
    fprintf(out, "%.*s:%" PRId64 " (%.*s)", (int)sizeof(process->host), process->host, process->pid,
            (int)sizeof(process->program), process->program);
}

static char *describe(const struct path *path)
{
    char  *text = NULL;
    size_t size;
    FILE  *out = open_memstream(&text, &size);

    if (out == NULL)
        return NULL;
    fputs("possible deadlock: ", out);
    put_process(out, &path->edges[path->start]->from);
    for (size_t i = path->start; i < path->length; i++) {
        const char *name = path->edges[i]->name;
        fputs(i > path->start ? ", which " : " ", out);
        if (name != NULL)
            fprintf(out, "waits for %.*s, held by ", (int)job_name_length(name, strlen(name)), name);
        else
            fputs("runs ", out);
        put_process(out, &path->edges[i]->to);
    }
    fclose(out);
    return text;
}

static bool waits_for(const struct wait_edge *edge, const char *name)
{
    return edge->name != NULL && job_name_length(edge->name, strlen(edge->name)) == strlen(name) &&
           strncmp(edge->name, name, strlen(name)) == 0;
}

char *waits_find_cycle(struct waits *waits, const char *name)
{
    struct path path = {.length = 0};
    char       *text = NULL;

    if (waits->count > 0)
        qsort(waits->edges, waits->count, sizeof(*waits->edges), by_waiter);
    for (size_t i = 0; i < waits->count && path.length == 0; i++)
        if ((name == NULL || waits_for(&waits->edges[i], name)) && follow(waits, &path, &waits->edges[i]))
            text = describe(&path);
    while (waits->count > 0)
        free(waits->edges[--waits->count].name);
    free(waits->edges);
    waits->edges = NULL;
    return text;
}

struct search {
    struct waits waits;
    int64_t      began_us, max_ms;
};

static bool add_entry(const hf_entry *entry, void *arg)
{
    waits_add(&((struct search *)arg)->waits, entry);
    return true;
}

static bool has_time(int64_t examined, void *arg)
{
    const struct search *search = arg;

    (void)examined;
    return (clock_now_us() - search->began_us) / 1000 < search->max_ms;
}

static char *finish_search(struct search *search, const char *name)
{
    char *found = waits_find_cycle(&search->waits, name);
    char *text = found != NULL ? text_escape(found, strlen(found)) : NULL;

    free(found);
    return text;
}

int deadlock_find(char **text, hf_client *client, const char *name, int64_t max_ms, hf_error *err)
{
    struct search search = {.began_us = clock_now_us(), .max_ms = max_ms};
    int           status = hf_scan(client, HF_SCAN_OPTIONS(.progress = has_time), add_entry, &search, err);

    *text = finish_search(&search, name);
    return status;
}

/* Adds the claims of `held`, and the runs that wait for `wanted` inside its holders. A failure only hides a cycle. */
static void add_side(struct search *search, hf_client *client, const char *held, const char *wanted)
{
    int64_t pids[DEADLOCK_HOLDERS_MAX];
    char    name[HF_NAME_MAX + 1];

    search->waits.holder_count = 0;
    if (has_time(0, search))
        hf_list(client, held, add_entry, search, NULL);
    size_t count = search->waits.holder_count;
    for (size_t i = 0; i < count; i++)
        pids[i] = search->waits.holders[i].pid;
    for (size_t i = 0; i < count && has_time(0, search); i++)
        hf_list(client, companion_name(wanted, COMPANION_INSIDE, pids[i], name), add_entry, search, NULL);
}

char *deadlock_find_pair(hf_client *client, const char *wanted, const char *held, int64_t until_us)
{
    int64_t       now_us = clock_now_us();
    struct search search = {.began_us = now_us, .max_ms = (until_us - now_us) / 1000};

    add_side(&search, client, held, wanted);
    add_side(&search, client, wanted, held);
    return finish_search(&search, wanted);
}
