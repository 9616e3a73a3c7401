/* SPDX-License-Identifier: MIT */
/*
 * A grant is reported only after the replicas have confirmed it. WAIT follows the attempt in the same write. Both use
 * the wait pool, because WAIT covers only the writes of its own connection and blocks that connection. A refusal is
 * reported at once. Completions, answers from a mark, detaches and hf_renew() are confirmed like grants, but never
 * undone. The watchdog's renewals and other releases are not confirmed.
 *
 * Unless the URL gives the number of replicas, the client sends the number that the master has last reported. If that
 * is out of date, the script changes nothing and returns the right one (lua/part_replicas.lua), and the command is sent
 * again. So a master without replicas gets no further command, and a new replica counts from the next grant on.
 *
 * A grant that is not confirmed in time fails with HF_ENOQUORUM. A waiting caller retries and finds its grant again,
 * or releases it when the wait ends. If the caller does not wait, the grant is released at once.
 *
 * Two threads may handle the two replies. The later one continues.
 */
#ifndef HF_REDIS_CONFIRM_H
#define HF_REDIS_CONFIRM_H

#include <stdbool.h>

#include "stores/redis/locks/operation_state.h"

typedef struct hf__confirm hf__confirm;

/* Whether replicas must confirm the request, if there are any. */
bool hf__confirm_applies(const hf__redis *store, const hf_request *request);

/* How many replicas must confirm the operation on its current node. */
int hf__confirm_replicas(const hf__operation *op);

/* Sets op->confirm and op->wait_mux before the operation is sent. complete() is to complete its request with
 * request->status. Returns false if there is no connection for it. */
bool hf__confirm_begin(hf__operation *op, void (*complete)(hf__operation *op));

/* Returns the WAIT that the caller must submit after the operation. From then on the confirmation frees itself. */
hf__command *hf__confirm_wait_command(hf__confirm *confirm);

/* Call one of these three when the operation has a reply or has failed. */

/* Returns true if the confirmation will complete the operation. */
bool hf__confirm_on_reply(hf__confirm *confirm);

/* After NOSCRIPT. The operation's new command is sent once WAIT has returned. */
void hf__confirm_resend(hf__confirm *confirm);

/* After a failure. The operation goes on without its confirmation, and may begin another. */
void hf__confirm_abandon(hf__operation *op);

#endif
