/* SPDX-License-Identifier: MIT */
/* The part of routing that all routers share. See routed_command.h. */
#include "stores/redis/routing/routed_command.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redis/protocol/resp.h"

#define REPEATS_MAX 3 /* after lost connections */

/* ---- sending ---- */

static void asking_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    (void)err;
    if (reply != NULL)
        freeReplyObject(reply);
    free(command);
}

/* If memory runs out, the node replies MOVED and the command is retried. */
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

static void fail_unsent(hf__command *const *commands, size_t count)
{
    hf_error err;

    hf__fail(&err, HF_EEXHAUSTED, "out of memory for a connection, or the client is being closed");
    for (size_t i = 0; i < count; i++) {
        commands[i]->maybe_sent = false;
        commands[i]->done(commands[i], NULL, &err);
    }
}

void hf__routed_send(hf__routed_command *routed, hf__command *before, bool driven)
{
    hf__command          *list[3];
    hf__command          *asking = routed->asking ? asking_new(routed->command.deadline_us) : NULL;
    const hf__router_ops *ops = routed->router->ops;
    hf__node             *node = routed->node;
    hf__multiplexer      *mux = routed->prepare != NULL ? routed->prepare(routed) : node->mux;
    size_t                count = 0;

    ops->ref(node);
    if (before != NULL)
        list[count++] = before;
    if (asking != NULL)
        list[count++] = asking;
    list[count++] = &routed->command;
    if (driven)
        routed->driven_mux = mux != NULL ? mux : node->mux;
    if (mux != NULL)
        hf__multiplexer_submit_all(mux, list, count, driven);
    else
        fail_unsent(list, count);
    ops->unref(node); /* `routed` and its reference may be gone by now */
}

void hf__routed_init(hf__routed_command *routed, hf__router *router, const char *name, size_t name_len)
{
    routed->router = router;
    router->ops->route(routed, name, name_len);
}

void hf__routed_finish(hf__routed_command *routed)
{
    routed->router->ops->unref(routed->node);
    if (routed->to != NULL)
        routed->router->ops->unref(routed->to);
    routed->node = routed->to = NULL;
}

/* ---- retrying ---- */

/* Returns true, and counts a repeat, if the connection broke before the reply and the command may be sent again.
 * Redlock never repeats: its releases rely on following their attempts on the same connection. */
static bool count_repeat(hf__routed_command *routed, const redisReply *reply, const hf_error *err)
{
    if (reply != NULL || !routed->command.maybe_sent || err->status != HF_EUNREACHABLE ||
        routed->router->config->is_redlock_server || routed->repeats == REPEATS_MAX ||
        hf__now_us() >= routed->command.deadline_us)
        return false;
    routed->repeats++;
    routed->asking = false;
    return true;
}

bool hf__routed_retry(hf__routed_command *routed, redisReply *reply, const hf_error *err)
{
    return routed->router->ops->retry(routed, reply, err, count_repeat(routed, reply, err));
}

bool hf__routed_resend(hf__routed_command *routed)
{
    return routed->router->ops->retry(routed, NULL, NULL, true);
}
