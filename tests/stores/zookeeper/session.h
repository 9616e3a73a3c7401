/* SPDX-License-Identifier: MIT */
/* Access to the session of a Holdfast client. */
#ifndef HF_TESTS_STORES_ZOOKEEPER_SESSION_H
#define HF_TESTS_STORES_ZOOKEEPER_SESSION_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast.h>

/* Ends the client's session from outside, like an expiry. Returns its id, or 0 if that failed. */
int64_t raw_expire(hf_client *client, int port);

int64_t raw_session_of(hf_client *client);

/* The session that owns the client's only grant, or 0 if the client knows that this session has ended. */
int64_t raw_session_of_grant(hf_client *client);

#endif
