/* SPDX-License-Identifier: MIT */
/* The simulated network. Peer X opens the store "net:X", which wraps the memory store. */
#ifndef TIMELINE_NET_H
#define TIMELINE_NET_H

#include "core/timeline/sim.h"

void net_begin(void);
void net_end(void);

/* Delivers the messages and notifications that are due. */
void net_step(void);

/* Returns the time of the next event. */
int64_t net_next(void);

/* Fails all messages in flight. Later messages are neither delayed nor lost. */
void net_abandon(void);

sim_peer *sim_peer_by_letter(char letter);

#endif
