/* SPDX-License-Identifier: MIT */
/* A nested waiter shows the store that its outer runs wait with it, and looks for a deadlock now and then. */
#ifndef CLI_LONG_WAIT_H
#define CLI_LONG_WAIT_H

#include <holdfast.h>

#include "run/options/options.h"
#include "run/waiting/nested.h"

struct long_wait {
    hf_client                *client;
    const struct run_options *options;
    int64_t                   began_us;
    int64_t                   search_us; /* of the next search; INT64_MAX: never */
    bool                      announced;
    struct outer_run          outer[NESTED_OUTER_MAX];
    size_t                    outer_count;
    hf_lock                  *companions[NESTED_OUTER_MAX];
};

void long_wait_begin(struct long_wait *wait, hf_client *client, const struct run_options *options);

/* Call it about once a second. Returns the text of a deadlock, at most once. The caller frees it. */
char *long_wait_tick(struct long_wait *wait);

void long_wait_end(struct long_wait *wait);

#endif
