/* SPDX-License-Identifier: MIT */
/* A child process that speaks the agent's protocol (cli/serve/protocol.md), with the replies that it has sent. */
#ifndef CLI_SELF_TEST_PEER_H
#define CLI_SELF_TEST_PEER_H

#include <jansson.h>

#include "self_test/system.h"

#define APPLICATION_OPTION "--application" /* of `holdfast self-test`: run peer_relay() */

struct peer {
    struct child child;
    bool         is_running, has_ended; /* has_ended: its output has */
    int64_t      last_id;
    json_t      *replies; /* an array */
    char         line[4096];
    size_t       length; /* of the incomplete line */
};

/* Starts an agent, or an application that has an agent of its own. Returns 0, or the system's number of the error. */
[[nodiscard]] int peer_start(struct peer *peer, bool as_application);

/* Gives the request an id, sends it and frees it. Returns the id. */
int64_t peer_send(struct peer *peer, json_t *request);

/* Returns the reply, which lasts until peer_finish(), or NULL if it has not come within wait_ms. */
const json_t *peer_await(struct peer *peer, int64_t id, int64_t wait_ms);

void peer_kill(struct peer *peer);

/* Lets the peer end, or kills it after some seconds. It does nothing to a peer that is all zero. */
void peer_finish(struct peer *peer);

/* The application: passes each request of standard input to an agent, and prints the reply. Returns the exit code. */
[[nodiscard]] int peer_relay(void);

#endif
