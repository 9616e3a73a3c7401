/* SPDX-License-Identifier: MIT */
/* Gives each lock a group, merges the groups with equal labels, and folds all but the busiest into one. */
#include "monitor/prefixes.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "common/exposition.h"
#include "common/job.h"

/* A prefix is the first `depth` non-empty parts of a name. It never includes a period. */
static size_t prefix_length(const char *name, const struct monitor_options *options)
{
    size_t length = 0, longest = job_name_length(name, strlen(name));

    for (size_t part = 0; part < options->depth && name[length] != '\0'; part++) {
        length += strspn(name + length, options->separators);
        length += strcspn(name + length, options->separators);
    }
    return length < longest ? length : longest;
}

static int by_label(const void *a, const void *b)
{
    return strcmp(((const struct prefix *)a)->label, ((const struct prefix *)b)->label);
}

/* Age breaks ties, so that short locks with ever new names do not displace a stuck one. */
static int busiest_first(const void *a, const void *b)
{
    const struct usage *x = &((const struct prefix *)a)->usage, *y = &((const struct prefix *)b)->usage;
    int64_t             order = (y->held + y->waiting) - (x->held + x->waiting);

    if (order == 0)
        order = y->holder_age_ms - x->holder_age_ms;
    if (order == 0)
        order = (y->done + y->undone) - (x->done + x->undone);
    return order != 0 ? (order > 0) - (order < 0) : by_label(a, b);
}

static void absorb(struct prefix *sum, struct prefix *more)
{
    usage_add(&sum->usage, &more->usage);
    free(more->label);
}

static void merge_equal(struct prefixes *prefixes)
{
    struct prefix *all = prefixes->all;
    size_t         kept = 0;

    qsort(all, prefixes->count, sizeof(*all), by_label);
    for (size_t i = 0; i < prefixes->count; i++) {
        if (kept > 0 && by_label(&all[kept - 1], &all[i]) == 0)
            absorb(&all[kept - 1], &all[i]);
        else
            all[kept++] = all[i];
    }
    prefixes->count = kept;
}

/* A full array is merged, and grows only if that frees less than half of it. */
static bool make_space(struct prefixes *prefixes)
{
    if (prefixes->count < prefixes->capacity)
        return true;
    if (prefixes->count > 0)
        merge_equal(prefixes);
    if (prefixes->count < prefixes->capacity / 2)
        return true;
    size_t wanted = prefixes->capacity + 1;
    return HF_RESERVE(prefixes->all, prefixes->capacity, wanted);
}

bool prefixes_add(struct prefixes *prefixes, const char *name, const struct usage *usage,
                  const struct monitor_options *options)
{
    char *label = make_space(prefixes) ? exposition_label(name, prefix_length(name, options)) : NULL;

    if (label != NULL)
        prefixes->all[prefixes->count++] = (struct prefix){label, *usage};
    return label != NULL;
}

bool prefixes_fold(struct prefixes *prefixes, size_t top)
{
    if (!make_space(prefixes))
        return false;
    struct prefix other = {strdup(EXPOSITION_OTHER), USAGE_NONE};
    merge_equal(prefixes);
    qsort(prefixes->all, prefixes->count, sizeof(other), busiest_first);
    while (prefixes->count > top)
        absorb(&other, &prefixes->all[--prefixes->count]);
    prefixes->all[prefixes->count++] = other;
    return other.label != NULL;
}

void prefixes_finish(struct prefixes *prefixes)
{
    for (size_t i = 0; i < prefixes->count; i++)
        free(prefixes->all[i].label);
    free(prefixes->all);
}
