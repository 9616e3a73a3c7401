/* SPDX-License-Identifier: MIT */
/* The time limit of connecting, which takes several round trips. It goes on while replies arrive (contract 25). */
#ifndef HF_STORES_DATABASE_PATIENCE_H
#define HF_STORES_DATABASE_PATIENCE_H

#include <stdint.h>

typedef struct hf__patience {
    int64_t deadline_us; /* of the next reply */
    int64_t latest_us;   /* the deadline never moves past this */
    int64_t timeout_ms;  /* for each reply */
    int     stop_fd;     /* becomes readable to cancel; 0: none */
    int     replies;     /* so far */
} hf__patience;

/* The first reply is due one timeout from now. */
hf__patience hf__patience_start(int64_t timeout_ms, int64_t latest_us, int stop_fd);

/* Moves the deadline to one timeout from now. */
void hf__patience_note_reply(hf__patience *patience);

/* Ends the whole wait after `ms` at most. 0 changes nothing. */
void hf__patience_limit(hf__patience *patience, int64_t ms);

#endif
