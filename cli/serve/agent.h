/* SPDX-License-Identifier: MIT */
/* The state that the agent's threads share. */
#ifndef CLI_SERVE_AGENT_H
#define CLI_SERVE_AGENT_H

#include <pthread.h>
#include <stdatomic.h>

#include "serve/host.h"
#include "serve/output.h"

#define NEVER INT64_MAX

struct agent {
    pthread_mutex_t mutex;  /* guards all but the last field */
    hf_client      *client; /* NULL before hello */
    int64_t         watchdog_ms;
    int64_t         listed_pid;  /* the store has it as that of each holder */
    bool            is_child;    /* the application has started the agent itself */
    struct claim   *claims;      /* by id */
    size_t          admin_calls; /* in progress; the client must stay open for them */
    int64_t         heard_us;    /* when the last line came */
    int64_t         ended_us;    /* when the input or the output ended; 0: both are open */
    int64_t         check_us;    /* when claims_check() is due */
    struct output   output;

    atomic_bool has_losses;
};

/* The failure of a request for which there is no memory or no thread. */
extern const hf_error agent_exhausted;

/* Fills in that failure, and returns its status. */
int agent_fail_exhausted(hf_error *err);

int64_t agent_now_us(void);

/* Makes the loop run once more. It needs no mutex. */
void agent_wake(struct agent *agent);

/* Brings claims_check() forward to this time. */
void agent_check_at(struct agent *agent, int64_t at_us);

#endif
