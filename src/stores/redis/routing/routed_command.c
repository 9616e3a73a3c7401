/* SPDX-License-Identifier: MIT */
/* Commands and where they go. See trip.h. */
#include "stores/redis/routing/routed_command.h"

#include <stdlib.h>

#include "base/clock.h"
#include "stores/redis/protocol/resp.h"

#define REPEATS_MOST 3 /* after lost connections */

/* ---- sending ---- */

static void asking_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    (void)err;
    if (reply != NULL)
        freeReplyObject(reply);
    free(command);
}

/* Without memory for it the node answers MOVED, and it is tried again. */
static hf__command *asking_new(int64_t deadline_us)
{
    struct {
        hf__command command;
        char        text[HF__RESP_SHORT];
    } *asking = malloc(sizeof *asking);

    if (asking == NULL)
        return NULL;
    asking->command = (hf__command){.text = asking->text,
                                    .len = hf__resp_short(asking->text, HF__WORDS("ASKING")),
                                    .deadline_us = deadline_us,
                                    .done = asking_done};
    return &asking->command;
}

void hf__trip_send(hf__trip *trip, hf__command *before, bool driven)
{
    hf__command          *list[3], *asking = trip->asking ? asking_new(trip->command.deadline_us) : NULL;
    const hf__router_ops *ops = trip->router->ops;
    hf__node             *node = trip->node;
    size_t                count = 0;

    ops->ref(node);
    if (before != NULL)
        list[count++] = before;
    if (asking != NULL)
        list[count++] = asking;
    list[count++] = &trip->command;
    hf__multiplexer_submit_all(node->mux, list, count, driven); /* the trip, and what it had, may be gone then */
    ops->unref(node);
}

void hf__trip_begin(hf__trip *trip, hf__router *router, const char *name, size_t name_len)
{
    trip->router = router;
    router->ops->route(trip, name, name_len);
}

void hf__trip_finish(hf__trip *trip)
{
    trip->router->ops->unref(trip->node);
    if (trip->to != NULL)
        trip->router->ops->unref(trip->to);
    trip->node = trip->to = NULL;
}

/* ---- going on ---- */

/* The connection was lost before the answer came. Not of a majority: there releases rely on their place behind attempts
 * on the same connection. */
static bool is_repeated(hf__trip *trip, const redisReply *reply, const hf_error *err)
{
    if (reply != NULL || !trip->command.maybe_sent || err->status != HF_EUNREACHABLE ||
        trip->router->config->is_member || trip->repeats == REPEATS_MOST || hf__now_us() >= trip->command.deadline_us)
        return false;
    trip->repeats++;
    trip->asking = false;
    return true;
}

bool hf__trip_goes_on(hf__trip *trip, redisReply *reply, const hf_error *err)
{
    return trip->router->ops->retry(trip, reply, err, is_repeated(trip, reply, err));
}
