/* SPDX-License-Identifier: MIT */
/*
 * The application's waits and grants. Each `valid` in a reply is a promise: until it ends, the agent releases that
 * grant only on request, or if the application is dead. All functions run under the agent's mutex.
 */
#ifndef CLI_SERVE_CLAIMS_H
#define CLI_SERVE_CLAIMS_H

#include "serve/agent.h"
#include "serve/request.h"

/* Each sends one reply, now or later. */
void claims_acquire(struct agent *agent, struct serve_request *request);
void claims_release(struct agent *agent, struct serve_request *request);
void claims_ping(struct agent *agent, const struct serve_request *request);

/* Reports losses, releases the grants whose promise has ended, and ends the waits of a silent application. */
void claims_check(struct agent *agent, bool application_is_dead);

#endif
