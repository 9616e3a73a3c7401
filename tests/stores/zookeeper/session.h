/* SPDX-License-Identifier: MIT */
/* The ways to a Holdfast client's session. */
#ifndef HF_TESTS_STORES_ZOOKEEPER_SESSION_H
#define HF_TESTS_STORES_ZOOKEEPER_SESSION_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast.h>

/* Ends the session of a client from outside, as the servers would. */
bool raw_expire(hf_client *client, int port);

int64_t raw_session_of(hf_client *client);

#endif
