/* SPDX-License-Identifier: MIT */
/*
 * Counts waits by the first part of a name, in a table of fixed size. The first half of the table takes any prefix. The
 * second half takes a prefix only after a long wait, so that names without a separator cannot keep a hot lock out. A
 * row stays for ever, because its counters must not fall. The caller guards the table with a mutex.
 */
#ifndef HF_BASE_PREFIXES_H
#define HF_BASE_PREFIXES_H

#include <holdfast.h>

#define HF_PREFIX_MAX 64

typedef struct hf__prefix {
    size_t   len;
    char     bytes[HF_PREFIX_MAX + 1];
    uint64_t waiting, waits, waited_us;
} hf__prefix;

/* All zero: empty. */
typedef struct hf__prefixes {
    size_t     last;                  /* the index of the last row in use */
    hf__prefix rows[HF_PREFIXES_MAX]; /* the first is for all other prefixes */
} hf__prefixes;

/* One call's wait for `names`. Beginning it returns the rows in which it counts, as a set of bits. */
uint64_t hf__prefixes_begin_wait(hf__prefixes *table, const char *const names[], size_t count);
void     hf__prefixes_end_wait(hf__prefixes *table, uint64_t begun, const char *const names[], size_t count,
                               int64_t waited_us, int status);

/* Returns the number of rows filled. */
int hf__prefixes_read(const hf__prefixes *table, hf_prefix_waits rows[], size_t capacity);

#endif
