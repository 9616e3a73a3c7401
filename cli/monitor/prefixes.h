/* SPDX-License-Identifier: MIT */
/* Sums an inventory by name prefix, into a bounded number of groups. */
#ifndef CLI_MONITOR_PREFIXES_H
#define CLI_MONITOR_PREFIXES_H

#include "monitor/inventory.h"
#include "monitor/options.h"

struct prefix {
    char        *label; /* escaped for the exposition */
    struct usage usage;
};

/* The options->top busiest prefixes, and then EXPOSITION_OTHER with the sum of the rest. */
struct prefixes {
    struct prefix *all;
    size_t         count;
};

/* Returns false if out of memory. Call prefixes_finish() in either case. */
bool prefixes_sum(struct prefixes *prefixes, const struct inventory *inventory, const struct monitor_options *options);
void prefixes_finish(struct prefixes *prefixes);

#endif
