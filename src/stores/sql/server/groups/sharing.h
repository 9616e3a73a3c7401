/* SPDX-License-Identifier: MIT */
/*
 * Collects concurrent attempts and releases into groups (group.h). A request that finds a free connection runs alone
 * at once. The others queue here, and each connection's sender takes a group whenever its connection is free. No
 * request waits for a group to fill, with two exceptions of up to 2 ms. After a poll has woken several waiters, their
 * attempts wait for each other. And behind a pooler, where each request costs the server much, releases join the groups
 * as long as one is in flight, and a few of them wait for more if two are.
 *
 * Releases are sent before attempts. Renewals do not queue here: they take the next free connection.
 *
 * The threads start when a request has to queue, and end when they are idle. The mutex is held during no I/O, post or
 * done(). Only the mutexes of the pool and the executor are taken under it.
 */
#ifndef HF_STORES_DATABASE_SHARING_H
#define HF_STORES_DATABASE_SHARING_H

#include "stores/sql/server/client/state.h"

void hf__sharing_init(hf__db *db);

/* Fails the queued requests, and waits for the groups in flight. Later requests run alone. */
void hf__sharing_stop(hf__db *db);
void hf__sharing_finish(hf__db *db);

/* Both return false if the caller must run the request alone. hf__sharing_begin() takes a request that no caller
 * drives, and returns at once. hf__sharing_drive() waits for the request's group. */
bool hf__sharing_begin(hf__db *db, hf_request *request);
bool hf__sharing_drive(hf__db *db, hf_request *request);

#endif
