/* SPDX-License-Identifier: MIT */
/*
 * One command on its way to the node that has its slot. On a store of one server that is all there is to it. In a
 * cluster the node may say that another one has the slot (then the command goes there), or that the slot is on its way
 * (then it goes again a moment later), or there may be nobody who has it. All this happens within the command's
 * deadline.
 *
 * A command whose connection was lost under way is sent again, a few times. It may have been run, or may be later; so
 * all that goes this way can be repeated, and its owner looks at trip->repeats.
 *
 * Whoever drives does the next step of his own trip; of what nobody drives the pump does it.
 */
#ifndef HF_REDIS_ROUTED_COMMAND_H
#define HF_REDIS_ROUTED_COMMAND_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/routing/node.h"
#include "stores/redis/routing/router.h"

struct hf__routed_command {
    hf__command command; /* its done() asks hf__trip_goes_on() first */
    hf__router *router;
    hf__node   *node; /* where it is, or was last */

    /* It goes to another node than before: writes the command's text anew. NULL: that is the same everywhere. */
    void (*compose)(hf__routed_command *routed);

    /* Of a cluster. */
    hf__routed_command *next;
    hf__node           *to;       /* where to send it again; NULL: to whoever has the slot then */
    int64_t             retry_us; /* when */
    uint16_t            slot;
    uint8_t             redirects;   /* so often it was sent elsewhere */
    uint8_t             repeats;     /* so often it was sent again after a lost connection */
    bool                driven;      /* its owner is in hf__trip_drive(), or will be */
    bool                asking;      /* ASKING goes before it */
    bool                must_resend; /* it is to be sent again by him who drives */
    atomic_bool         finished;    /* set last: by its owner's done() when it is over, or when it has turned */
};

/* Looks up the node that has this lock's name (behind the URL's prefix); a reference until hf__trip_finish(). `trip` is
 * zeroed, but for its command. */
void hf__routed_init(hf__routed_command *routed, hf__router *router, const char *name, size_t name_len);
void hf__routed_finish(hf__routed_command *routed);

/* Sends it, after `before` (NULL: nothing). From then on it belongs to its done(). */
void hf__routed_send(hf__routed_command *routed, hf__command *before, bool driven);

/* For a done(), with what came: true: the trip is not over; `reply` was taken. */
bool hf__routed_retry(hf__routed_command *routed, redisReply *reply, const hf_error *err);

#endif
