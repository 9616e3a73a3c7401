/* SPDX-License-Identifier: MIT */
/*
 * The renewer (the "watchdog" of the manual) renews held grants in batches, reports expired grants as lost, and retries
 * pending releases. Other files give it work through schedule.h.
 *
 * It is a step function that runs on its own thread. It never waits inside the store beyond the earliest local
 * deadline, so a slow request cannot delay the report of a loss.
 */
#ifndef HF_CORE_RENEWER_H
#define HF_CORE_RENEWER_H

#include "core/client/renewer_state.h"

/* Returns false if out of memory. */
bool    hf__renewer_init(hf__renewer *renewer, struct hf_client *client);
void    hf__renewer_finish(hf__renewer *renewer);
int64_t hf__renewer_step(void *client);

#endif
