/* SPDX-License-Identifier: MIT */
/*
 * The routes from the workers to a ZooKeeper ensemble. Each worker has its own proxy for each server, so it can be
 * cut off alone. The proxies record the id and password of the worker's session. With these a second client can take
 * the session over and close it.
 */
#ifndef HF_TORTURE_ZOOKEEPER_WAYS_H
#define HF_TORTURE_ZOOKEEPER_WAYS_H

#include <stdbool.h>
#include <stddef.h>

#include "bed.h"
#include "lib/zkserver.h"

#define WAYS_SIDES PLACE_SIDES

void ways_begin(const zk_server servers[ZK_ENSEMBLE_MOST], int sides);
void ways_end(void);

/* Writes the addresses of a route's proxies: "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3". */
void ways_hosts(int side, char *hosts, size_t size);

/* A route has one fault at a time. These return false if it already has one. */
bool ways_hold(const blow *b, int side);  /* holds all traffic until the heal */
bool ways_deaf(const blow *b, int side);  /* the heal resets the connections */
bool ways_delay(const blow *b, int side); /* delays a fifth of the traffic by up to 62 ms */
void ways_heal(const blow *b);
void ways_reset(int side); /* resets all connections */
void ways_heal_all(void);

/* Expires the session of a route's worker. Returns false if it has none, or if no server accepted the takeover. */
bool ways_expire(int side);

#endif
