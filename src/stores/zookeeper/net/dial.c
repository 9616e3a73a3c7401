/* SPDX-License-Identifier: MIT */
/* See dial.h. */
#include "stores/zookeeper/net/dial.h"

#include <poll.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/os/poll.h"
#include "base/time/clock.h"
#include "stores/net/socket.h"

#define CONNECT_MIN_MS 500 /* for TCP's handshake */
#define STAGGER_DIVISOR 4  /* of the server timeout */
#define POLLED_MAX 32      /* further sockets are checked after each slice */

enum stage { CONNECTING, SECURING, READY, SHAKING_HANDS, DONE };

/* Many addresses follow each other faster, so that all begin in the first half of the server timeout. */
static void postpone_next(hf__zk_round *round)
{
    int64_t divisor = MAX(STAGGER_DIVISOR, 2 * ((int64_t)round->count - 1));

    round->next_us = hf__after_ms(hf__now_us(), round->server_timeout_ms / divisor);
}

static void enter(hf__zk_round *round, hf__zk_dial *dial, int stage)
{
    dial->stage = stage;
    if (stage != DONE)
        dial->stage_us = hf__now_us();
    postpone_next(round);
    if (stage <= round->progress->stage)
        return;
    round->progress->stage = stage;
    atomic_store(&round->progress->at_us, hf__now_us());
}

static void end(hf__zk_dial *dial)
{
    if (dial->connection != NULL)
        hf__zk_connection_free(dial->connection);
    dial->connection = NULL;
}

static void begin_next(hf__zk_round *round)
{
    hf__zk_dial *dial = &round->dials[round->begun];

    if (hf__zk_connection_new(&dial->connection, &round->addresses[round->begun++], &dial->err) == HF_OK)
        enter(round, dial, CONNECTING);
}

/* A server that resumes a session takes it from all others. So only one is asked at a time. */
static bool may_shake_hands(const hf__zk_round *round)
{
    for (size_t i = 0; round->handshake.key.id != 0 && i < round->begun; i++)
        if (round->dials[i].connection != NULL && round->dials[i].stage == SHAKING_HANDS)
            return false;
    return true;
}

/* Returns 1 if the dial's stage is complete, 0 if not yet, or a negative status. */
static int try_stage(hf__zk_round *round, hf__zk_dial *dial)
{
    const char *host = round->addresses[dial - round->dials].host->name;

    switch (dial->stage) {
    case CONNECTING:
        return hf__zk_connection_connect(dial->connection, round->server_timeout_ms, &dial->err);
    case SECURING:
        return round->tls != NULL ? hf__zk_connection_secure(dial->connection, round->tls, host, &dial->err) : 1;
    case READY:
        return may_shake_hands(round);
    default:
        return hf__zk_connection_shake_hands(dial->connection, &round->handshake, &dial->err);
    }
}

/* TCP repeats its first packet ever more slowly, so a new dial finds a mended network sooner than a patient one. */
static int64_t deadline_us(const hf__zk_round *round, const hf__zk_dial *dial)
{
    int64_t connect_ms = MIN(MAX(round->server_timeout_ms, CONNECT_MIN_MS), round->patience_ms);

    if (dial->stage == READY)
        return HF_NEVER_US;
    return hf__after_ms(dial->stage_us, dial->stage == CONNECTING ? connect_ms : round->patience_ms);
}

static void advance(hf__zk_round *round, hf__zk_dial *dial)
{
    int result = 0;

    while (dial->stage != DONE && (result = try_stage(round, dial)) > 0)
        enter(round, dial, dial->stage + 1);
    dial->timed_out = result == 0 && hf__now_us() >= deadline_us(round, dial);
    if (dial->timed_out)
        result = hf__fail(&dial->err, HF_EUNREACHABLE, "%s did not answer in time", dial->connection->peer);
    if (result >= 0)
        return;
    end(dial);
    round->next_us = 0;
}

/* Returns false if the round has nothing left to wait for. */
static bool await(const hf__zk_round *round)
{
    struct pollfd sockets[POLLED_MAX];
    size_t        count = 0;
    int64_t       until_us = round->begun < round->count ? round->next_us : HF_NEVER_US;

    for (const hf__zk_dial *dial = round->dials; dial < round->dials + round->begun; dial++) {
        if (dial->connection == NULL)
            continue;
        if (dial->stage == READY && may_shake_hands(round))
            return true;
        until_us = MIN(until_us, deadline_us(round, dial));
        if (dial->stage == READY || count == POLLED_MAX)
            continue;
        sockets[count] = (struct pollfd){.fd = dial->connection->stream.fd, .events = POLLOUT};
        if (dial->stage != CONNECTING)
            sockets[count].events = hf__zk_connection_events(dial->connection);
        count++;
    }
    if (until_us == HF_NEVER_US)
        return false;
    hf__poll(sockets, count, MIN(MAX(until_us - hf__now_us(), 0), HF__SOCKET_SLICE_MS * HF_US_PER_MS));
    return true;
}

static hf__zk_dial *take_turn(hf__zk_round *round)
{
    if (round->begun < round->count && hf__now_us() >= round->next_us)
        begin_next(round);
    for (hf__zk_dial *dial = round->dials; dial < round->dials + round->begun; dial++) {
        if (dial->connection != NULL)
            advance(round, dial);
        if (dial->stage == DONE)
            return dial;
    }
    return NULL;
}

hf__zk_dial *hf__zk_round_run(hf__zk_round *round)
{
    hf__zk_dial *winner;

    do
        winner = take_turn(round);
    while (winner == NULL && !atomic_load(round->stop) && await(round));
    for (hf__zk_dial *dial = round->dials; dial < round->dials + round->begun; dial++)
        if (dial != winner)
            end(dial);
    return winner;
}
