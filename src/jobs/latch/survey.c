/* SPDX-License-Identifier: MIT */
/* See survey.h. */
#include "jobs/latch/survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "core/client/client.h"
#include "core/client/scan.h"

#define SCAN_MIN 3            /* a scan takes two round trips on most stores */
#define EXAMINED_PER_NAME 100 /* about as costly as a request */
#define EXAMINED_MIN 2000     /* one page */

/* The items of one request. */
typedef struct group {
    hf__survey            *survey;
    const hf__survey_item *items;
    size_t                 count;
} group;

static int by_name(const void *a, const void *b)
{
    return strcmp(((const hf__survey_item *)a)->name, ((const hf__survey_item *)b)->name);
}

static const hf__survey_item *find(const group *g, const char *name, size_t len)
{
    char text[HF_NAME_MAX + 1];

    snprintf(text, sizeof text, "%.*s", (int)len, name);
    return bsearch(&(hf__survey_item){.name = text}, g->items, g->count, sizeof *g->items, by_name);
}

static bool pass_mark(const hf_mark *mark, void *arg)
{
    const group           *g = arg;
    const hf__survey_item *item = find(g, mark->name, mark->name_len);

    if (item != NULL)
        g->survey->on_mark(mark, item->arg);
    return true;
}

static bool pass_holder(const hf_entry *entry, void *arg)
{
    const group           *g = arg;
    const hf__survey_item *item = entry->held ? find(g, entry->name, entry->name_len) : NULL;

    if (item != NULL)
        g->survey->on_holder(item->arg);
    return true;
}

static bool is_worthwhile(int64_t examined, void *arg)
{
    const group *g = arg;

    return examined <= EXAMINED_MIN + EXAMINED_PER_NAME * (int64_t)g->count;
}

static size_t shared_len(const char *a, const char *b)
{
    size_t len = 0;

    while (a[len] != '\0' && a[len] == b[len])
        len++;
    return len;
}

static group first_group(hf__survey *survey, const hf__survey_item *items, size_t count)
{
    size_t members = 1;

    while (members < count && shared_len(items[0].name, items[members].name) >= survey->prefix_min)
        members++;
    return (group){survey, items, members >= SCAN_MIN ? members : 1};
}

/* Empties the group if it must be divided. An account may also be refused the other names under a prefix. */
static int read_group(group *g, hf_error *err)
{
    hf__survey *survey = g->survey;
    char        prefix[HF_NAME_MAX + 1];
    size_t      len = shared_len(g->items[0].name, g->items[g->count - 1].name);
    int         status;
    hf__scan    scan = {.client = survey->client, .each_mark = pass_mark, .arg = g, .with_bounds = true};

    scan.each = survey->on_holder != NULL ? pass_holder : NULL;
    if (g->count == 1)
        return hf__scan_run(&scan, g->items[0].name, err);
    snprintf(prefix, sizeof prefix, "%.*s", (int)len, g->items[0].name);
    scan.prefix = len > 0 ? prefix : NULL;
    scan.progress = is_worthwhile;
    status = hf__scan_run(&scan, NULL, err);
    if (!scan.stopped && status != HF_EREFUSED)
        return status;
    survey->prefix_min = hf__client_can(survey->client, HF_CAP_PREFIX) ? len + 1 : SIZE_MAX;
    g->count = 0;
    return HF_OK;
}

int hf__survey_run(hf__survey *survey, hf__survey_item *items, size_t count, hf_error *err)
{
    int status = HF_OK;

    qsort(items, count, sizeof *items, by_name);
    for (size_t at = 0; at < count && status == HF_OK;) {
        group g = first_group(survey, items + at, count - at);
        if (survey->is_interrupted(survey->owner))
            return hf__fail(err, HF_CANCELLED, "the wait was cancelled");
        status = read_group(&g, err);
        at += g.count;
    }
    return status;
}
