/* SPDX-License-Identifier: MIT */
/* See wait_batch.h. */
#include "stores/redis/locks/wait_batch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/protocol/resp.h"

#define OR_GIVE_THE_NUMBER                                                                                             \
    "; give the user +info, or add the number of replicas that must confirm a grant to the URL, as in replicas=1, or " \
    "replicas=0 if there are none"

typedef struct wait_batch {
    hf__wait_entry  *entry;
    hf__wait_member *members; /* NULL once they have their outcome */
    hf__command      census, wait;
    char             census_text[HF__RESP_SHORT], wait_text[HF__RESP_SHORT];
    int64_t          confirmed_offset; /* the node's, when the batch was built */
    atomic_int       pending;          /* replies */
    hf_error         wait_err;
    hf__wait_outcome outcome;
} wait_batch;

static void report(wait_batch *batch, const hf__wait_outcome *outcome)
{
    hf__wait_member *members = batch->members, *member, *next;

    batch->members = nullptr;
    LL_FOREACH_SAFE (members, member, next)
        member->on_outcome(member, outcome);
}

/* A replica that has missed this batch no longer counts as keeping up, until it is as far as the others. */
static void conclude(wait_batch *batch)
{
    hf__wait_outcome *outcome = &batch->outcome;
    hf__replicas     *replicas = &batch->entry->endpoint->replicas;

    if (outcome->err.status == HF_OK)
        outcome->err = batch->wait_err;
    if (outcome->err.status == HF_OK && outcome->census.is_known && outcome->confirmed > 0) {
        outcome->census.keeping_up = outcome->confirmed < outcome->asked
                                         ? outcome->confirmed
                                         : MAX(outcome->census.keeping_up, outcome->confirmed);
        atomic_store(&replicas->confirmed_offset, outcome->census.offset);
        hf__replicas_note(replicas, &outcome->census);
    }
    report(batch, outcome);
}

static void count_reply(wait_batch *batch)
{
    if (atomic_fetch_sub(&batch->pending, 1) > 1)
        return;
    hf__wait_entry_put(batch->entry); /* first, so that a member's next command finds the entry idle */
    if (batch->members != nullptr)
        conclude(batch);
    free(batch);
}

/* ---- the census ---- */

static hf__census read_census(const wait_batch *batch, const redisReply *reply)
{
    return reply->type == REDIS_REPLY_STRING ? hf__census_of_info(reply->str, batch->confirmed_offset)
                                             : hf__census_of_memory(reply);
}

static void take_census(wait_batch *batch, const redisReply *reply)
{
    hf__multiplexer  *mux = batch->entry->mux;
    hf__wait_outcome *outcome = &batch->outcome;
    char              address[160];

    outcome->census = read_census(batch, reply);
    if (outcome->census.is_replica) {
        hf__multiplexer_reconnect(mux, "takes no writes (READONLY)");
        hf__fail(&outcome->err, HF_EUNREACHABLE, "the server has become a replica");
    } else if (outcome->census.is_known) {
        hf__replicas_note(&batch->entry->endpoint->replicas, &outcome->census);
    } else if (reply->type != REDIS_REPLY_ERROR || hf__reply_error(mux, reply, &outcome->err) == HF_EREFUSED) {
        hf__fail(&outcome->err, HF_EREFUSED, "%s does not say whether it has replicas" OR_GIVE_THE_NUMBER,
                 hf__multiplexer_address(mux, address, sizeof address));
    }
}

/* If the last replica has left, the members need not sit out the WAIT. */
static void census_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    wait_batch *batch = command->owner;

    if (reply == nullptr)
        batch->outcome.err = *err;
    else
        take_census(batch, reply);
    freeReplyObject(reply);
    if (batch->outcome.err.status == HF_OK && batch->outcome.census.online == 0)
        report(batch, &(hf__wait_outcome){.census = batch->outcome.census,
                                          .generation = hf__multiplexer_generation(batch->entry->mux)});
    else if (batch->outcome.asked == 0)
        batch->outcome.generation = hf__multiplexer_generation(batch->entry->mux);
    count_reply(batch);
}

/* ---- WAIT ---- */

static void fail_wait(wait_batch *batch, const redisReply *reply)
{
    hf__multiplexer *mux = batch->entry->mux;

    if (reply->type != REDIS_REPLY_ERROR)
        hf__reply_unexpected(mux, &batch->wait_err);
    else if (hf__reply_error(mux, reply, &batch->wait_err) == HF_EREFUSED)
        hf__fail(&batch->wait_err, HF_EREFUSED,
                 "the server refuses the command WAIT; give the user +wait, or add replicas=0 to the URL to accept "
                 "that a failover may lose locks and marks");
}

static void wait_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    wait_batch *batch = command->owner;

    batch->outcome.generation = hf__multiplexer_generation(batch->entry->mux);
    if (reply == nullptr)
        batch->wait_err = *err;
    else if (reply->type == REDIS_REPLY_INTEGER)
        batch->outcome.confirmed = (int)MIN(MAX(reply->integer, 0), INT16_MAX);
    else
        fail_wait(batch, reply);
    freeReplyObject(reply);
    count_reply(batch);
}

/* ---- building a batch ---- */

static void add_members(wait_batch *batch, const hf__command *commands)
{
    hf__wait_outcome *outcome = &batch->outcome;

    for (const hf__command *command = commands; command != nullptr; command = command->next) {
        hf__wait_member *member = command->batch_member;
        member->on_join(member);
        outcome->asked = MAX(outcome->asked, member->at_least);
        outcome->wait_ms = MIN(outcome->wait_ms, member->limit_ms);
        outcome->deadline_us = MIN(outcome->deadline_us, command->deadline_us);
        LL_PREPEND(batch->members, member);
    }
}

static hf__command *census_command(wait_batch *batch, const hf__server_info *server)
{
    const char *const *words =
        server->replicas.is_known ? HF__WORDS("INFO", "replication") : HF__WORDS("MEMORY", "STATS");

    batch->pending++;
    batch->census = (hf__command){.text = batch->census_text,
                                  .len = hf__resp_short(batch->census_text, words),
                                  .deadline_us = batch->outcome.deadline_us,
                                  .done = census_done,
                                  .owner = batch};
    return &batch->census;
}

static hf__command *wait_command(wait_batch *batch)
{
    char count[12], ms[24];

    snprintf(count, sizeof count, "%d", batch->outcome.asked);
    snprintf(ms, sizeof ms, "%" PRId64, batch->outcome.wait_ms);
    batch->pending++;
    batch->wait = (hf__command){.text = batch->wait_text,
                                .len = hf__resp_short(batch->wait_text, HF__WORDS("WAIT", count, ms)),
                                .deadline_us = batch->outcome.deadline_us,
                                .done = wait_done,
                                .owner = batch,
                                .blocks = true};
    return &batch->wait;
}

static hf__command *end_batch(hf__command *commands, const hf__server_info *server)
{
    hf__wait_entry *entry = ((hf__wait_member *)commands->batch_member)->entry;
    hf__replicas   *replicas = &entry->endpoint->replicas;
    bool            takes_census = entry->config->replicas == HF__REPLICAS_REPORTED;
    wait_batch     *batch = calloc(1, sizeof *batch);

    if (batch == nullptr)
        return nullptr;
    batch->entry = entry;
    batch->confirmed_offset = atomic_load(&replicas->confirmed_offset);
    batch->outcome.asked = takes_census ? atomic_load(&replicas->awaited) : entry->config->replicas;
    batch->outcome.wait_ms = INT64_MAX;
    batch->outcome.deadline_us = HF_NEVER_US;
    hf__wait_entry_begin_batch(entry);
    add_members(batch, commands);
    if (!takes_census) /* a client with replicas=0 makes no batch */
        return wait_command(batch);

    hf__command *wait = batch->outcome.asked > 0 ? wait_command(batch) : nullptr;
    hf__command *end = census_command(batch, server);

    end->next = wait;
    return end;
}

void hf__wait_batch_enlist(hf__command *command, hf__wait_member *member)
{
    command->end_batch = end_batch;
    command->batch_member = member;
}
