/* SPDX-License-Identifier: MIT */
/* The replies on their way to standard output. The pipe to a stopped application fills up, so no function blocks. */
#ifndef CLI_SERVE_OUTPUT_H
#define CLI_SERVE_OUTPUT_H

#include <jansson.h>

#include <holdfast.h>

struct output {
    char  *bytes;
    size_t written, length, capacity;
    bool   broken; /* a reply was lost, so the application has got the end of its input */
};

/* Queues a message, and frees it. NULL stands for one that found no memory. */
void output_send(struct output *output, json_t *message);

/* Adds the id and the status to `members`, and sends them. The id 0 becomes null. `err` is read unless HF_OK. */
void output_reply(struct output *output, int64_t id, int status, const hf_error *err, json_t *members);

void output_fail(struct output *output, int64_t id, int status, const char *text);

/* Returns true if nothing is left to write. */
bool output_flush(struct output *output);

#endif
