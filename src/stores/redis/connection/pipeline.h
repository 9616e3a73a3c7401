/* SPDX-License-Identifier: MIT */
/*
 * A queue of commands in reply order: first the sent ones, then the unsent ones. A sent command that times out
 * leaves an empty cell until its reply arrives. An unsent one leaves none. The multiplexer's mutex guards the queue.
 */
#ifndef HF_REDIS_PIPELINE_H
#define HF_REDIS_PIPELINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "stores/redis/connection/command.h"

typedef struct hf__pipeline {
    hf__command **cells; /* ring buffer; the capacity is a power of two */
    size_t        capacity;
    uint64_t      head, sent, tail; /* head <= sent <= tail; never reduced modulo the capacity */
    int64_t       due_us;           /* no command has an earlier deadline */
} hf__pipeline;

void hf__pipeline_init(hf__pipeline *queue);
void hf__pipeline_finish(hf__pipeline *queue);

/* Makes space for `count` more commands. Returns false if out of memory. */
bool hf__pipeline_reserve(hf__pipeline *queue, size_t count);
void hf__pipeline_add(hf__pipeline *queue, hf__command *command);

/* Returns the command whose reply comes next. NULL: none was sent, or it has timed out. */
[[nodiscard]] const hf__command *hf__pipeline_oldest(const hf__pipeline *queue);

/* Returns the next command to send, or NULL. hf__pipeline_sent() advances past it. */
hf__command *hf__pipeline_unsent(const hf__pipeline *queue);
void         hf__pipeline_sent(hf__pipeline *queue);

/* Lets the unsent members of a batch add its end (command.h). Returns false if out of memory. */
[[nodiscard]] bool hf__pipeline_end_batch(hf__pipeline *queue, const hf__server_info *server);

/* Pops the command that a reply belongs to. *command is NULL if it has timed out. Returns false if no reply was
 * expected. */
bool hf__pipeline_answered(hf__pipeline *queue, hf__command **command);

/* Moves the deadlines of the patient commands. */
void hf__pipeline_postpone(hf__pipeline *queue, int64_t by_us);

/* Whether an unsent command is a renewal, which may outlast its deadline. */
bool hf__pipeline_has_renewal(const hf__pipeline *queue);

/* Sets late_reply in the sent renewals, clears it in all, or looks for one. */
void hf__pipeline_await_late(hf__pipeline *queue);
void hf__pipeline_forget_late(hf__pipeline *queue);
bool hf__pipeline_awaits_late(const hf__pipeline *queue);

/* These remove commands, set their maybe_sent, and return them linked by `next`: those due at now_us, all commands,
 * or those whose late_reply is from `first` to `last`. */
hf__command *hf__pipeline_take_due(hf__pipeline *queue, int64_t now_us);
hf__command *hf__pipeline_take_all(hf__pipeline *queue);
hf__command *hf__pipeline_take_late(hf__pipeline *queue, uint64_t first, uint64_t last);

/* The same for all sent commands, together with their cells. Those that await a late reply become unsent instead. */
hf__command *hf__pipeline_take_sent(hf__pipeline *queue);

#endif
