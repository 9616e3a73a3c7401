/* SPDX-License-Identifier: MIT */
/* The thread that makes all requests of the live view, so that a silent store never blocks the keyboard. */
#ifndef CLI_MONITOR_POLLER_H
#define CLI_MONITOR_POLLER_H

#include <pthread.h>

#include "monitor/inventory.h"
#include "monitor/options.h"

/* The claims to break. They are named by id, so a holder that enters while the question is open keeps its lock. */
struct break_request {
    char     name[HF_NAME_MAX + 1];
    size_t   count;
    hf_entry claims[]; /* the names inside are not valid */
};

/* What has happened since the last poller_take(). */
struct poller_results {
    bool             has_list;
    hf_error         list_error; /* its status is HF_OK if `inventory` is filled */
    struct inventory inventory;
    int64_t          pause_ms; /* until the next list */

    bool     has_break;
    hf_error break_error;
    int64_t  removed;
};

struct poller {
    hf_client                    *client;
    const struct monitor_options *options;
    pthread_t                     thread;
    pthread_mutex_t               mutex; /* guards the rest; never held during a request */
    pthread_cond_t                changed;
    struct break_request         *request; /* queued or running */
    struct poller_results         results;
    bool                          listing, stopping;
};

/* Returns 0 or an errno value. */
[[nodiscard]] int poller_start(struct poller *poller, hf_client *client, const struct monitor_options *options);

/* The caller owns the inventory of the results. */
struct poller_results poller_take(struct poller *poller);

/* Takes ownership of the request. The result of the previous request must have been taken. */
void poller_break(struct poller *poller, struct break_request *request);

/* Waits for a requested break, but not for a list. Returns false if the thread still runs and uses the client. */
[[nodiscard]] bool poller_stop(struct poller *poller);

#endif
