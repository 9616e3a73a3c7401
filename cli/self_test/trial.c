/* SPDX-License-Identifier: MIT */
/* See trial.h. */
#include "self_test/trial.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define HELLO_ID 1

/* After a failure, an agent may still hold the lock, and would not end before its lease. */
void trial_finish(struct trial *trial)
{
    for (size_t i = 0; i < trial->count; i++) {
        if (trial->outcome == FAILED)
            peer_kill(&trial->peers[i]);
        peer_finish(&trial->peers[i]);
    }
}

void trial_report(struct trial *trial, enum outcome outcome, const char *format, ...)
{
    va_list arguments;

    if (trial->outcome == FAILED)
        return;
    trial->outcome = outcome;
    va_start(arguments, format);
    vsnprintf(trial->text, sizeof(trial->text), format, arguments);
    va_end(arguments);
}

static struct peer *start(struct trial *trial, bool as_application, int64_t watchdog_ms)
{
    struct peer *peer = &trial->peers[trial->count++];
    int          error = peer_start(peer, as_application);
    json_t *hello = json_pack("{ss si sI sI ss*}", "op", "hello", "version", 1, "watchdog", (json_int_t)watchdog_ms,
                              "pid", (json_int_t)(as_application ? peer->child.pid : system_pid()), "url", trial->url);

    if (error != 0)
        trial_report(trial, FAILED, "holdfast cannot start another process of itself (system error %d)", error);
    if (hello == NULL)
        trial_report(trial, FAILED, "the URL is not valid UTF-8");
    trial_expect(trial, peer, trial_send(trial, peer, hello), "HF_OK", "opening the store");
    return peer;
}

struct peer *trial_agent(struct trial *trial, int64_t watchdog_ms)
{
    return trial->in_memory && trial->count > 0 ? &trial->peers[0] : start(trial, false, watchdog_ms);
}

struct peer *trial_application(struct trial *trial, int64_t watchdog_ms)
{
    return start(trial, true, watchdog_ms);
}

const json_t *trial_hello(struct trial *trial, struct peer *peer)
{
    return trial_await(trial, peer, HELLO_ID, 0);
}

int64_t trial_send(struct trial *trial, struct peer *peer, json_t *request)
{
    if (trial->outcome != FAILED)
        return peer_send(peer, request);
    json_decref(request);
    return 0;
}

int64_t trial_ask(struct trial *trial, struct peer *peer, const char *op, bool waits)
{
    json_t *request = json_pack("{ss s[s] si}", "op", op, "names", trial->name, "wait", waits ? LONG_LEASE_MS : 0);

    return trial_send(trial, peer, request);
}

const json_t *trial_await(struct trial *trial, struct peer *peer, int64_t id, int64_t wait_ms)
{
    return trial->outcome != FAILED ? peer_await(peer, id, wait_ms) : NULL;
}

static void report_status(struct trial *trial, const json_t *reply, const char *step)
{
    const char *text = reply_text(reply, "text");

    trial_report(trial, FAILED, "%s ended with %s%s%s", step, reply_text(reply, "status"), *text != '\0' ? ": " : "",
                 text);
}

const json_t *trial_expect(struct trial *trial, struct peer *peer, int64_t id, const char *status, const char *step)
{
    const json_t *reply = trial_await(trial, peer, id, PATIENCE_MS);

    if (reply == NULL && peer->has_ended)
        trial_report(trial, FAILED, "the agent died during %s", step);
    else if (reply == NULL)
        trial_report(trial, FAILED, "%s did not end within %d s", step, PATIENCE_MS / 1000);
    else if (strcmp(reply_text(reply, "status"), status) != 0)
        report_status(trial, reply, step);
    return trial->outcome != FAILED ? reply : NULL;
}

void trial_expect_waiting(struct trial *trial, struct peer *peer, int64_t id, int64_t wait_ms)
{
    const json_t *reply = trial_await(trial, peer, id, wait_ms);

    if (reply != NULL)
        report_status(trial, reply, "a wait for a lock that was still held");
}

void trial_release(struct trial *trial, struct peer *peer, int64_t id)
{
    json_t *request = json_pack("{ss sI}", "op", "release", "of", (json_int_t)id);

    trial_expect(trial, peer, trial_send(trial, peer, request), "HF_OK", "the release");
}

const char *reply_text(const json_t *reply, const char *member)
{
    const char *text = json_string_value(json_object_get(reply, member));

    return text != NULL ? text : "";
}
