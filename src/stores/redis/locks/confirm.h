/* SPDX-License-Identifier: MIT */
/*
 * Implements ?replicas=n: a grant is reported only after n replicas have confirmed it. WAIT follows the attempt in
 * the same write. Both use the wait pool, because WAIT covers only the writes of its own connection and blocks that
 * connection. A refusal is reported at once. Completions, answers from a mark, detaches and hf_renew() are confirmed
 * like grants, but never undone. The watchdog's renewals and other releases are not confirmed.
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

bool hf__confirm_applies(const hf__redis *store, const hf_request *request);

/* Sets op->confirm and op->wait_mux before the operation is sent. complete() is to complete its request with
 * request->status. Returns false if out of memory. */
bool hf__confirm_begin(hf__operation *op, void (*complete)(hf__operation *op));

/* Sends `before` (may be NULL), the operation and WAIT. From then on the confirmation frees itself. */
void hf__confirm_submit(hf__confirm *confirm, hf__command *before, bool driven);

/* Call when the operation has a reply or has failed. Returns true if the confirmation will complete it. */
bool hf__confirm_on_reply(hf__confirm *confirm);

/* Call after NOSCRIPT. The operation's new command is sent once WAIT has returned. */
void hf__confirm_resend(hf__confirm *confirm);

#endif
