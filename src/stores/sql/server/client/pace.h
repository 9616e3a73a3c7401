/* SPDX-License-Identifier: MIT */
/* How often a waiter polls. It backs off while its queue stands still, and reckons its turn from the queue's pace. */
#ifndef HF_STORES_DATABASE_PACE_H
#define HF_STORES_DATABASE_PACE_H

#include <stdbool.h>
#include <stdint.h>

#define HF__DB_POLL_MOST_MS 300 /* at the head of a queue */

/* Starts as zero. */
typedef struct hf__db_pace {
    int64_t position; /* when the waiter last read the queue; 1 is next */
    int64_t moved_us; /* when it first saw that position */
    int64_t step_us;  /* how long the last advance took for each position */
    bool    as_head;  /* it polls like the next waiter, whatever its position */
} hf__db_pace;

/* Records the waiter's position, and returns the time until its next poll. */
int64_t hf__db_pace_poll_ms(hf__db_pace *pace, int64_t position, int64_t now_us);

#endif
