/* SPDX-License-Identifier: MIT */
/* See output.h. */
#include "serve/output.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BACKLOG_MAX ((size_t)64 << 20)

/* The descriptor stays taken, or the store's next connection would get its number. */
static void hang_up(struct output *output)
{
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC);

    if (null >= 0) {
        dup2(null, STDOUT_FILENO);
        close(null);
    }
    free(output->bytes);
    *output = (struct output){.broken = true};
}

static bool make_room(struct output *output, size_t count)
{
    size_t unwritten = output->length - output->written, needed = unwritten + count;
    size_t capacity = 2 * needed < BACKLOG_MAX ? 2 * needed : BACKLOG_MAX;
    char  *bytes = needed <= capacity ? malloc(capacity) : NULL;

    if (bytes == NULL)
        return false;
    if (unwritten > 0)
        memcpy(bytes, output->bytes + output->written, unwritten);
    free(output->bytes);
    *output = (struct output){.bytes = bytes, .length = unwritten, .capacity = capacity};
    return true;
}

static int append(const char *bytes, size_t count, void *arg)
{
    struct output *output = arg;

    if (output->length + count > output->capacity && !make_room(output, count))
        return -1;
    memcpy(output->bytes + output->length, bytes, count);
    output->length += count;
    return 0;
}

void output_send(struct output *output, json_t *message)
{
    if (!output->broken &&
        (json_dump_callback(message, append, output, JSON_COMPACT) != 0 || append("\n", 1, output) != 0))
        hang_up(output);
    json_decref(message);
}

/* A message may quote a server, or be cut in the middle of a character. */
static json_t *text_of(hf_error err)
{
    json_t *text = json_string(err.text);

    if (text != NULL)
        return text;
    for (char *at = err.text; *at != '\0'; at++)
        if ((unsigned char)*at > '~')
            *at = '?';
    return json_string(err.text);
}

void output_reply(struct output *output, int64_t id, int status, const hf_error *err, json_t *members)
{
    if (json_object_set_new(members, "id", id != 0 ? json_integer(id) : json_null()) != 0 ||
        json_object_set_new(members, "status", json_string(hf_status_name(status))) != 0 ||
        (status != HF_OK && json_object_set_new(members, "text", text_of(*err)) != 0))
        hang_up(output);
    output_send(output, members);
}

void output_fail(struct output *output, int64_t id, int status, const char *text)
{
    hf_error err = {.status = status};

    snprintf(err.text, sizeof(err.text), "%s", text);
    output_reply(output, id, status, &err, json_object());
}

bool output_flush(struct output *output)
{
    while (output->written < output->length) {
        ssize_t count = write(STDOUT_FILENO, output->bytes + output->written, output->length - output->written);
        if (count >= 0)
            output->written += (size_t)count;
        else if (errno == EAGAIN)
            return false;
        else if (errno != EINTR)
            hang_up(output);
    }
    output->written = output->length = 0;
    return true;
}
