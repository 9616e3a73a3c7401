/* SPDX-License-Identifier: MIT */
/* See name_window.h. */
#include "stores/shared/name_window.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/name.h"

#define OVERHEAD 40 /* bytes per name: its header, the allocator's, and its share of the array */

static int compare(const void *a, const void *b)
{
    const hf__window_name *x = *(hf__window_name *const *)a, *y = *(hf__window_name *const *)b;

    return hf__name_compare(x->bytes, x->len, y->bytes, y->len);
}

static void drop(hf__name_window *window, hf__window_name *name)
{
    window->used -= OVERHEAD + name->len;
    free(name);
}

void hf__name_window_sort(hf__name_window *window)
{
    size_t kept = 0;

    if (window->count > 0)
        qsort(window->names, window->count, sizeof(hf__window_name *), compare);
    for (size_t i = 0; i < window->count; i++) {
        if (kept > 0 && compare(&window->names[kept - 1], &window->names[i]) == 0)
            drop(window, window->names[i]);
        else
            window->names[kept++] = window->names[i];
    }
    window->count = kept;
}

/* Frees a quarter of the budget. */
static void drop_highest(hf__name_window *window)
{
    hf__name_window_sort(window);
    while (window->count > 1 && window->used > window->budget / 4 * 3)
        drop(window, window->names[--window->count]);
    window->last.len = window->names[window->count - 1]->len;
    memcpy(window->last.bytes, window->names[window->count - 1]->bytes, window->last.len);
}

static bool covers(const hf__name_window *window, const char *name, size_t len)
{
    return hf__name_compare(name, len, window->after.bytes, window->after.len) > 0 &&
           (window->last.len == 0 || hf__name_compare(name, len, window->last.bytes, window->last.len) <= 0);
}

bool hf__name_window_add(hf__name_window *window, const char *name, size_t len, uint32_t tag)
{
    hf__window_name *copy;

    if (!covers(window, name, len))
        return true;
    if (!HF_RESERVE(window->names, window->capacity, window->count + 1) || (copy = malloc(sizeof *copy + len)) == NULL)
        return false;
    copy->tag = tag;
    copy->len = (uint32_t)len;
    memcpy(copy->bytes, name, len);
    window->names[window->count++] = copy;
    window->used += OVERHEAD + len;
    if (window->used > window->budget)
        drop_highest(window);
    return true;
}

bool hf__name_window_advance(hf__name_window *window)
{
    while (window->count > 0)
        drop(window, window->names[--window->count]);
    window->after = window->last;
    window->last.len = 0;
    return window->after.len > 0;
}

void hf__name_window_finish(hf__name_window *window)
{
    hf__name_window_advance(window);
    free(window->names);
    window->names = NULL;
    window->capacity = 0;
}
