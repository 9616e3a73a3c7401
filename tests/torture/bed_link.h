/* SPDX-License-Identifier: MIT */
/* A proxy between the workers and a single server, and the network faults that it can inject. */
#ifndef HF_TORTURE_BED_LINK_H
#define HF_TORTURE_BED_LINK_H

#include "bed.h"

/* Starts the proxy in front of `upstream`. Returns the port for the workers. */
int  link_begin(const char *upstream);
void link_clear(void);
void link_end(void);

/* The number of chunks delayed, cut or dropped so far. */
int64_t link_struck(void);

bool link_delay(const blow *b);     /* delays a fifth of the traffic in one direction */
bool link_cut_reply(const blow *b); /* the server executes the request, but all or part of the reply is lost */
bool link_cut_request(const blow *b);
void link_heal(const blow *b); /* heals any of the three faults above */
bool link_reset(const blow *b);

#endif
