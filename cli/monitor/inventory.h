/* SPDX-License-Identifier: MIT */
/* One listing of a store, copied into memory and grouped by name. */
#ifndef CLI_MONITOR_INVENTORY_H
#define CLI_MONITOR_INVENTORY_H

#include <holdfast.h>

#define AGE_UNKNOWN INT64_C(-1)

/* Totals of one name, or of many. An age is AGE_UNKNOWN if no such claim has a recorded time. */
struct usage {
    int64_t held, waiting, detached;
    int64_t done, undone;                 /* marks */
    int64_t holder_age_ms, waiter_age_ms; /* of the oldest */
};

#define USAGE_NONE ((struct usage){.holder_age_ms = AGE_UNKNOWN, .waiter_age_ms = AGE_UNKNOWN})

struct lock {
    char        *name;
    hf_entry    *claims; /* holders, then waiters; none if the name has only a mark */
    size_t       claim_count;
    hf_holder    holder; /* the oldest holder; of a name without claims, the writer of its mark */
    struct usage usage;
};

struct inventory {
    struct lock *locks;
    size_t       count;
    char        *deadlock;  /* not escaped; NULL: none */
    int64_t      listed_ms; /* wall clock; 0: there has been no listing */
};

/* Returns a status of the library. After a failure the inventory is empty. */
[[nodiscard]] int inventory_list(struct inventory *inventory, hf_client *client, bool with_marks, hf_error *err);
void              inventory_finish(struct inventory *inventory);

/* Returns NULL if the name is idle. */
const struct lock *inventory_find(const struct inventory *inventory, const char *name);

/* Returns the age of a claim at the time of the listing, or AGE_UNKNOWN. */
int64_t inventory_age_ms(const struct inventory *inventory, const hf_holder *holder);

void usage_add(struct usage *sum, const struct usage *more);

#endif
