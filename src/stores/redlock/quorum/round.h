/* SPDX-License-Identifier: MIT */
/* An operation for one claim on several servers. */
#ifndef HF_STORES_REDLOCK_ROUND_H
#define HF_STORES_REDLOCK_ROUND_H

#include "stores/redlock/quorum/cookie.h"
#include "stores/redlock/quorum/quorum_request.h"
#include "stores/redlock/quorum/votes.h"

typedef struct hf__round hf__round;

typedef struct hf__server_request {
    hf_request  request;
    hf_claim    claim;
    hf__round  *round;
    hf__server *server;
} hf__server_request;

struct hf__round {
    hf__quorum_request quorum;
    bool               sending;          /* not all server requests have been sent */
    bool               decided;          /* the verdict is final */
    bool               retries_failures; /* release: this store retries further failures */
    int64_t            fence;
    uint16_t           failed; /* release: servers that failed and have no retry scheduled yet */
    hf__redlock_cookie cookie; /* the claim's cookie when the round began */
    unsigned           undo_left;
    hf_request         original; /* a copy of the core's request; its pointers may dangle */
    hf_claim           claim;
    uint8_t            votes[HF__REDLOCK_SERVERS_MAX];
    char              *name;

    /* Attempt: called when the fence has been written back, and when an awaited undo has ended. */
    void (*on_raised)(hf__round *round, bool raised);
    void (*on_undone)(hf__round *round);

    hf__server_request requests[]; /* followed by the name */
};

/* Creates a round for the request's claim. `evaluate` is called without the mutex to examine the replies. If memory
 * runs out, this completes the request and returns NULL. */
hf__round *hf__round_new(hf__redlock *store, hf_request *request, void (*evaluate)(hf__quorum_request *quorum));

/* Fails the request, and returns true, if its lease is longer than max-lease. */
bool hf__round_refuse_long_lease(hf__redlock *store, hf_request *request);

/* The lease that a majority of the servers with HF__VOTE_GRANTED have reported. The caller holds the mutex. */
int64_t hf__round_common_lease_ms(const hf__round *round);

/* Prepare a request to one server, with a copy of the claim, and send it. `done` is always called. */
hf__server_request *hf__server_request_init(hf__round *round, size_t server, int verb,
                                            void (*done)(hf_request *request));
void                hf__server_request_begin(hf__server_request *sub, bool driven);

/* Sends the prepared requests to these servers, clears round->sending, and evaluates the round. */
void hf__round_send(hf__round *round, uint16_t servers, bool driven);

/* Records a server's vote, evaluates the round, and drops that request's reference. */
void hf__round_count_vote(hf__server_request *sub, uint8_t vote);

/* Reports that too few servers replied, with each server's result. The caller holds the mutex. */
[[nodiscard]] int hf__round_no_quorum(hf__round *round, const char *what, hf_error *err);

#endif
