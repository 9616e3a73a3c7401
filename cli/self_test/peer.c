/* SPDX-License-Identifier: MIT */
/* See peer.h. */
#include "self_test/peer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/exit.h"

#define END_WAIT_MS 3000
#define RELAY_WAIT_MS 60000

int peer_start(struct peer *peer, bool as_application)
{
    *peer = (struct peer){.replies = json_array()};
    int error = as_application ? child_start(&peer->child, "self-test", APPLICATION_OPTION)
                               : child_start(&peer->child, "serve", NULL);
    peer->is_running = error == 0;
    return error;
}

int64_t peer_send(struct peer *peer, json_t *request)
{
    json_object_set_new(request, "id", json_integer(++peer->last_id));
    char *line = json_dumps(request, JSON_COMPACT);

    if (line != NULL && child_write(&peer->child, line, strlen(line)))
        (void)child_write(&peer->child, "\n", 1); /* the wait for the reply finds that the child has ended */
    free(line);
    json_decref(request);
    return peer->last_id;
}

static void keep_whole_lines(struct peer *peer)
{
    const char *newline;

    while ((newline = memchr(peer->line, '\n', peer->length)) != NULL) {
        size_t used = (size_t)(newline - peer->line) + 1;
        json_array_append_new(peer->replies, json_loadb(peer->line, used, 0, NULL));
        peer->length -= used;
        memmove(peer->line, newline + 1, peer->length);
    }
}

static void receive(struct peer *peer, int64_t until_ms)
{
    int64_t left_ms = until_ms - system_now_ms();
    size_t  room = sizeof(peer->line) - peer->length;
    int     count = child_read(&peer->child, peer->line + peer->length, room, left_ms > 0 ? (int)left_ms : 0);

    peer->has_ended = count < 0;
    peer->length += count > 0 ? (size_t)count : 0;
    keep_whole_lines(peer);
}

static const json_t *find_reply(const struct peer *peer, int64_t id)
{
    for (size_t i = json_array_size(peer->replies); i-- > 0;) {
        const json_t *reply = json_array_get(peer->replies, i);
        if (json_integer_value(json_object_get(reply, "id")) == id)
            return reply;
    }
    return NULL;
}

const json_t *peer_await(struct peer *peer, int64_t id, int64_t wait_ms)
{
    int64_t until_ms = system_now_ms() + wait_ms;
    bool    has_time = true;

    while (has_time && !peer->has_ended && find_reply(peer, id) == NULL) {
        has_time = system_now_ms() < until_ms;
        receive(peer, until_ms);
    }
    return find_reply(peer, id);
}

void peer_kill(struct peer *peer)
{
    if (peer->is_running)
        child_kill(&peer->child);
    peer->is_running = false;
    peer->has_ended = true;
}

void peer_finish(struct peer *peer)
{
    if (peer->is_running) {
        child_hang_up(&peer->child);
        peer_await(peer, peer->last_id + 1, END_WAIT_MS); /* no request has this id */
    }
    peer_kill(peer);
    json_decref(peer->replies);
    peer->replies = NULL;
}

/* Both ends count their ids from 1, so the agent's reply has the id of the request. */
int peer_relay(void)
{
    static struct peer agent;
    json_t            *request;

    if (peer_start(&agent, false) != 0)
        return CODE_SYSTEM;
    while ((request = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL)) != NULL) {
        const json_t *reply = peer_await(&agent, peer_send(&agent, request), RELAY_WAIT_MS);
        if (reply == NULL)
            break;
        json_dumpf(reply, stdout, JSON_COMPACT);
        putchar('\n');
        fflush(stdout);
    }
    peer_finish(&agent);
    return CODE_OK;
}
