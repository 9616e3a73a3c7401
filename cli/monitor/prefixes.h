/* SPDX-License-Identifier: MIT */
/* Sums locks and marks by name prefix, into a bounded number of groups. */
#ifndef CLI_MONITOR_PREFIXES_H
#define CLI_MONITOR_PREFIXES_H

#include "monitor/inventory.h"
#include "monitor/options.h"

struct prefix {
    char        *label; /* escaped for the exposition */
    struct usage usage;
};

/* Zeroed, it is empty. */
struct prefixes {
    struct prefix *all;
    size_t         count, capacity;
};

/* These return false if out of memory. Memory grows with the number of prefixes, not of names. */
[[nodiscard]] bool prefixes_add(struct prefixes *prefixes, const char *name, const struct usage *usage,
                                const struct monitor_options *options);

/* Leaves the `top` busiest prefixes, and then EXPOSITION_OTHER with the sum of the rest. */
[[nodiscard]] bool prefixes_fold(struct prefixes *prefixes, size_t top);

void prefixes_finish(struct prefixes *prefixes);

#endif
