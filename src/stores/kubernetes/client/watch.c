/* SPDX-License-Identifier: MIT */
/* A watch is one long reply with one JSON object on each line. See client.h. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/kubernetes/client/errors.h"
#include "stores/kubernetes/client/state.h"

#define START_MS 10000 /* for the login, the connection and the headers */
#define LIFE_S 300     /* the server ends the stream then. If it does not, the route is dead */

struct hf__kube_watch {
    hf__kube_client    *client;
    char               *path;
    hf__kube_http      *http; /* NULL before the first call */
    hf__kube_credential credential;
    int64_t             started_us;
    hf_error            end; /* its status is HF_OK while the stream lasts */
};

hf__kube_watch *hf__kube_watch_new(hf__kube_client *client, const char *query)
{
    hf__kube_watch *watch = calloc(1, sizeof *watch);
    char           *whole;

    if (watch == NULL)
        return NULL;
    watch->client = client;
    if (asprintf(&whole, "%s&watch=1&timeoutSeconds=%d", query, LIFE_S) >= 0) {
        watch->path = hf__kube_lease_path(client, NULL, whole);
        free(whole);
    }
    if (watch->path != NULL)
        return watch;
    hf__kube_watch_free(watch);
    return NULL;
}

void hf__kube_watch_free(hf__kube_watch *watch)
{
    if (watch == NULL)
        return;
    hf__kube_http_close(watch->http);
    hf__kube_credential_finish(&watch->credential);
    free(watch->path);
    free(watch);
}

/* Returns HF_BUSY if a pause lasts beyond until_us. */
static int start(hf__kube_watch *watch, int64_t until_us, hf_error *err)
{
    hf__kube_client *client = watch->client;
    int              stop_fd = client->stopped.fd, status;
    int64_t          deadline_us;

    if ((status = hf__kube_await_resume(client, HF__KUBE_WATCH, until_us)) != HF_OK ||
        (status = hf__kube_await_resume(client, HF__KUBE_LOCK, until_us)) != HF_OK)
        return status;
    watch->started_us = hf__now_us();
    deadline_us = hf__after_ms(watch->started_us, START_MS);
    if ((status = hf__kube_login_get(&client->login, stop_fd, deadline_us, &watch->credential, err)) != HF_OK ||
        (status = hf__kube_http_open(&watch->http, &client->target, stop_fd, deadline_us, err)) != HF_OK)
        return status;
    return hf__kube_http_begin(watch->http, "GET", watch->path, NULL, &watch->credential, err);
}

static int take_event(hf__kube_watch *watch, const char *newline, json_t **event, hf_error *err)
{
    hf__buffer *body = &watch->http->body;
    size_t      len = (size_t)(newline + 1 - body->bytes);

    *event = json_loadb(body->bytes, len, JSON_ALLOW_NUL, NULL);
    body->len -= len;
    memmove(body->bytes, body->bytes + len, body->len + 1);
    if (*event == NULL)
        return hf__fail(err, HF_EUNREACHABLE, "a watch on %s gave no JSON", watch->client->target.server);
    return HF_OK;
}

/* Some refusals of a version come as an HTTP status. They become the event that the others are. */
static int explain_end(hf__kube_watch *watch, json_t **event, hf_error *err)
{
    hf__kube_client *client = watch->client;
    hf__kube_http   *http = watch->http;
    json_t          *body;
    int              status;

    if (http->code == 200)
        return hf__fail(err, HF_EUNREACHABLE, "the API server %s has ended a watch", client->target.server);
    if (http->code == 401)
        hf__kube_login_reject(&client->login, &watch->credential);
    hf__kube_note_pause(client, HF__KUBE_WATCH, http, HF_NEVER_US);
    body = json_loadb(http->body.bytes, http->body.len, JSON_ALLOW_NUL, NULL);
    status = hf__kube_judge(&client->target, http->code, http->code / 100 != 2 ? body : NULL, err);
    if (status == HF_OK && http->code == 410)
        *event = json_pack("{ss sO}", "type", "ERROR", "object", body);
    json_decref(body);
    return status != HF_OK ? status : http->code == 410 ? HF_EUNREACHABLE : HF_EREFUSED;
}

static int receive(hf__kube_watch *watch, int64_t until_us, json_t **event, hf_error *err)
{
    hf__kube_http *http = watch->http;

    for (bool is_first = true;; is_first = false) {
        const char *newline = http->body.len > 0 ? memchr(http->body.bytes, '\n', http->body.len) : NULL;
        int64_t     limit_us = hf__after_ms(watch->started_us, START_MS + (http->code == 200 ? LIFE_S * 1000 : 0));
        int         status;

        if (http->code == 200 && newline != NULL)
            return take_event(watch, newline, event, err);
        if (http->is_done)
            return explain_end(watch, event, err);
        if (hf__now_us() >= limit_us)
            return hf__fail(err, HF_EUNREACHABLE, "a watch on %s has fallen silent", watch->client->target.server);
        if (!is_first && hf__now_us() >= until_us)
            return HF_BUSY;
        if ((status = hf__kube_http_step(http, watch->client->stopped.fd, MIN(until_us, limit_us), err)) != HF_OK)
            return status;
    }
}

static int advance(hf__kube_watch *watch, int64_t until_us, json_t **event, hf_error *err)
{
    int status = watch->http == NULL ? start(watch, until_us, err) : HF_OK;

    if (status == HF_OK)
        status = receive(watch, until_us, event, err);
    if (status == HF_OK || status == HF_BUSY)
        return HF_OK;
    return status == HF_CANCELLED ? hf__kube_fail_stopped(err) : status;
}

int hf__kube_watch_next(hf__kube_watch *watch, int64_t until_us, json_t **event, hf_error *err)
{
    *event = NULL;
    if (watch->end.status == HF_OK)
        watch->end.status = advance(watch, until_us, event, &watch->end);
    if (*event != NULL || watch->end.status == HF_OK)
        return HF_OK;
    if (err != NULL)
        *err = watch->end;
    return watch->end.status;
}
