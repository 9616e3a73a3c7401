/* SPDX-License-Identifier: MIT */
/* The queue of a multiplexer's commands. See pipeline.h. */
#include "stores/redis/connection/pipeline.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "base/time/clock.h"

#define INITIAL_CAPACITY 64
#define OVERTIME_STEP_MS 100 /* how often a command past its deadline checks whether it is still useful */

void hf__pipeline_init(hf__pipeline *queue)
{
    memset(queue, 0, sizeof *queue);
    queue->due_us = HF_NEVER_US;
}

void hf__pipeline_finish(hf__pipeline *queue)
{
    free(queue->cells);
    queue->cells = NULL;
}

static hf__command **cell(const hf__pipeline *queue, uint64_t position)
{
    return &queue->cells[position & (queue->capacity - 1)];
}

bool hf__pipeline_reserve(hf__pipeline *queue, size_t count)
{
    size_t        capacity = queue->capacity > 0 ? queue->capacity : INITIAL_CAPACITY;
    hf__command **cells;

    while (capacity < queue->tail - queue->head + count)
        capacity *= 2;
    if (capacity == queue->capacity)
        return true;
    cells = calloc(capacity, sizeof *cells);
    if (cells == NULL)
        return false;
    for (uint64_t position = queue->head; position < queue->tail; position++)
        cells[position & (capacity - 1)] = *cell(queue, position);
    free(queue->cells);
    queue->cells = cells;
    queue->capacity = capacity;
    return true;
}

void hf__pipeline_add(hf__pipeline *queue, hf__command *command)
{
    *cell(queue, queue->tail++) = command;
    if (command->deadline_us < queue->due_us)
        queue->due_us = command->deadline_us;
}

const hf__command *hf__pipeline_oldest(const hf__pipeline *queue)
{
    return queue->head < queue->sent ? *cell(queue, queue->head) : NULL;
}

hf__command *hf__pipeline_unsent(const hf__pipeline *queue)
{
    return queue->sent < queue->tail ? *cell(queue, queue->sent) : NULL;
}

void hf__pipeline_sent(hf__pipeline *queue)
{
    queue->sent++;
}

static hf__command *unsent_members(const hf__pipeline *queue)
{
    hf__command *members = NULL;

    for (uint64_t position = queue->sent; position < queue->tail; position++)
        if ((*cell(queue, position))->end_batch != NULL)
            LL_PREPEND(members, *cell(queue, position));
    return members;
}

bool hf__pipeline_end_batch(hf__pipeline *queue, const hf__server_info *server)
{
    hf__command *members = unsent_members(queue), *end, *command;

    if (members == NULL)
        return true;
    if (!hf__pipeline_reserve(queue, HF__BATCH_END_MAX) || (end = members->end_batch(members, server)) == NULL)
        return false;
    LL_FOREACH (members, command)
        command->end_batch = NULL;
    LL_FOREACH (end, command)
        hf__pipeline_add(queue, command);
    return true;
}

bool hf__pipeline_answered(hf__pipeline *queue, hf__command **command)
{
    if (queue->head == queue->sent)
        return false;
    *command = *cell(queue, queue->head++);
    return true;
}

void hf__pipeline_postpone(hf__pipeline *queue, int64_t by_us)
{
    for (uint64_t position = queue->sent; position < queue->tail; position++) {
        hf__command *command = *cell(queue, position);
        if (command->patient && command->deadline_us < HF_NEVER_US - by_us)
            command->deadline_us += by_us;
    }
}

/* ---- late replies ---- */

bool hf__pipeline_has_renewal(const hf__pipeline *queue)
{
    for (uint64_t position = queue->sent; position < queue->tail; position++)
        if ((*cell(queue, position))->useful_until_us != NULL)
            return true;
    return false;
}

void hf__pipeline_await_late(hf__pipeline *queue)
{
    for (uint64_t position = queue->head; position < queue->sent; position++) {
        hf__command *command = *cell(queue, position);
        if (command != NULL && command->useful_until_us != NULL)
            command->late_reply = position - queue->head + 1;
    }
}

void hf__pipeline_forget_late(hf__pipeline *queue)
{
    for (uint64_t position = queue->head; position < queue->tail; position++)
        if (*cell(queue, position) != NULL)
            (*cell(queue, position))->late_reply = 0;
}

bool hf__pipeline_awaits_late(const hf__pipeline *queue)
{
    for (uint64_t position = queue->head; position < queue->tail; position++)
        if (*cell(queue, position) != NULL && (*cell(queue, position))->late_reply != 0)
            return true;
    return false;
}

/* ---- removing commands ---- */

typedef struct list {
    hf__command *first, **end;
} list;

static void append(list *taken, hf__command *command, bool maybe_sent)
{
    command->maybe_sent = maybe_sent;
    command->next = NULL;
    *taken->end = command;
    taken->end = &command->next;
}

/* Takes the commands that are due at now_us, and those whose late_reply is from `first` to `last`. */
static hf__command *take(hf__pipeline *queue, int64_t now_us, uint64_t first, uint64_t last)
{
    list     taken = {NULL, &taken.first};
    uint64_t kept = queue->sent;

    queue->due_us = HF_NEVER_US;
    for (uint64_t position = queue->head; position < queue->tail; position++) {
        hf__command *command = *cell(queue, position);
        bool         was_sent = position < queue->sent;

        if (command != NULL &&
            (command->deadline_us <= now_us || (command->late_reply >= first && command->late_reply <= last))) {
            append(&taken, command, was_sent);
            command = NULL;
        }
        if (command != NULL && command->deadline_us < queue->due_us)
            queue->due_us = command->deadline_us;
        if (was_sent)
            *cell(queue, position) = command;
        else if (command != NULL)
            *cell(queue, kept++) = command;
    }
    queue->tail = kept;
    return taken.first;
}

static void grant_overtime(hf__pipeline *queue, int64_t now_us)
{
    for (uint64_t position = queue->head; position < queue->tail; position++) {
        hf__command *command = *cell(queue, position);
        int64_t      useful_until_us;

        if (command == NULL || command->useful_until_us == NULL || command->deadline_us > now_us)
            continue;
        useful_until_us = atomic_load(command->useful_until_us);
        command->deadline_us = MIN(useful_until_us, hf__after_ms(now_us, OVERTIME_STEP_MS));
    }
}

hf__command *hf__pipeline_take_due(hf__pipeline *queue, int64_t now_us)
{
    if (now_us < queue->due_us)
        return NULL;
    grant_overtime(queue, now_us);
    return take(queue, now_us, UINT64_MAX, 0);
}

hf__command *hf__pipeline_take_all(hf__pipeline *queue)
{
    return take(queue, HF_NEVER_US, 0, UINT64_MAX);
}

hf__command *hf__pipeline_take_late(hf__pipeline *queue, uint64_t first, uint64_t last)
{
    return take(queue, INT64_MIN, first, last);
}

hf__command *hf__pipeline_take_sent(hf__pipeline *queue)
{
    hf__command *taken = NULL;

    for (uint64_t position = queue->sent; position > queue->head; position--) {
        hf__command *command = *cell(queue, position - 1);

        if (command != NULL && command->late_reply != 0) {
            *cell(queue, --queue->sent) = command;
        } else if (command != NULL) {
            command->maybe_sent = true;
            command->next = taken;
            taken = command;
        }
    }
    queue->head = queue->sent;
    return taken;
}
