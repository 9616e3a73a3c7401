/* SPDX-License-Identifier: MIT */
/*
 * Orders the names of a server that keeps them in no order, in bounded memory. A store passes over all its names and
 * adds each. The window keeps the lowest ones that fit. The store reports those, and makes another pass for the rest.
 */
#ifndef HF_STORES_COMMON_NAME_WINDOW_H
#define HF_STORES_COMMON_NAME_WINDOW_H

#include <holdfast.h>

#define HF__NAME_WINDOW_BYTES (32u << 20) /* about 350,000 names of 50 bytes */

typedef struct hf__window_name {
    uint32_t tag; /* for the store's use */
    uint32_t len;
    char     bytes[];
} hf__window_name;

typedef struct hf__window_bound {
    size_t len; /* 0: none */
    char   bytes[HF_NAME_MAX];
} hf__window_bound;

/* Zeroed but for `budget`, it is ready for the first pass. */
typedef struct hf__name_window {
    size_t            budget, used; /* bytes */
    hf__window_name **names;
    size_t            count, capacity;
    hf__window_bound  after; /* earlier passes have covered the names up to this */
    hf__window_bound  last;  /* higher names are left for later passes */
} hf__name_window;

/* Takes a name of 1 to HF_NAME_MAX bytes, any number of times. Returns false if memory has run out. */
bool hf__name_window_add(hf__name_window *window, const char *name, size_t len, uint32_t tag);

/* Ends a pass. `names` is then sorted, and has each name once. */
void hf__name_window_sort(hf__name_window *window);

/* Empties the window for another pass. Returns false if no name was left out. */
bool hf__name_window_advance(hf__name_window *window);

void hf__name_window_finish(hf__name_window *window);

#endif
