/* SPDX-License-Identifier: MIT */
/*
 * A grant is reported only after the replicas have confirmed it. The attempt goes through the wait pool, because WAIT
 * covers only the writes of its own connection and blocks that connection. It shares its WAIT with the commands around
 * it (wait_batch.h). A refusal is reported at once. Completions, answers from a mark, detaches and hf_renew() are
 * confirmed like grants, but never undone. The watchdog's renewals and other releases are not confirmed.
 *
 * Unless the URL gives the number of replicas, a write waits for all that keep up. If some of those miss the timeout,
 * the others suffice, and later writes wait only for them. One replica at least must confirm, unless there is none.
 *
 * While the master is known to have no replica, the commands use the main connection, and no further one follows. The
 * script then changes nothing unless it sees that for itself (lua/part_replicas.lua), and is otherwise sent again.
 *
 * A grant that is not confirmed in time fails with HF_ENOQUORUM. A waiting caller retries and finds its grant again,
 * or releases it when the wait ends. If the caller does not wait, the grant is released at once.
 *
 * Two threads may handle the command's reply and its batch's outcome. The later one continues.
 */
#ifndef HF_REDIS_CONFIRM_H
#define HF_REDIS_CONFIRM_H

#include <stdbool.h>

#include "stores/redis/locks/operation_state.h"

typedef struct hf__confirm hf__confirm;

/* Whether replicas must confirm the request, if there are any. */
bool hf__confirm_applies(const hf__redis *store, const hf_request *request);

/* Whether the operation needs a confirmation on its current node. */
[[nodiscard]] bool hf__confirm_is_needed(const hf__operation *op);

/* Call before each sending of such an operation. Returns its multiplexer, or NULL if there is none. complete() is to
 * complete its request with request->status. From then on the confirmation, op->confirm, frees itself. */
[[nodiscard]] hf__multiplexer *hf__confirm_prepare(hf__operation *op, void (*complete)(hf__operation *op));

/* Call one of these three when the operation has a reply or has failed. */

/* Returns true if the confirmation will complete the operation. */
bool hf__confirm_on_reply(hf__confirm *confirm);

/* After NOSCRIPT. The operation's new command is sent once WAIT has returned. */
void hf__confirm_resend(hf__confirm *confirm);

/* After a failure. The operation goes on without its confirmation, and may begin another. */
void hf__confirm_abandon(hf__operation *op);

#endif
