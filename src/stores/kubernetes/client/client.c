/* SPDX-License-Identifier: MIT */
/* See client.h. */
#include "stores/kubernetes/client/client.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/poll.h"
#include "stores/kubernetes/client/document.h"
#include "stores/kubernetes/client/errors.h"
#include "stores/kubernetes/client/state.h"

#define IDLE_MAX 8
#define PAUSE_MAX_S 60

int hf__kube_client_open(hf__kube_client **result, const hf_url *url, const hf__option_group *more, hf_error *err)
{
    hf__kube_client *client = calloc(1, sizeof *client);
    int              status = HF_OK;

    if (client == NULL)
        return hf__kube_no_memory(err);
    pthread_mutex_init(&client->mutex, NULL);
    if (!hf__wakeup_open(&client->stopped))
        status = hf__fail_sys(err, HF_EEXHAUSTED, errno, "cannot open a descriptor for the Kubernetes store");
    if (status == HF_OK && (status = hf__kube_target_read(&client->target, url, more, err)) == HF_OK)
        status = hf__kube_login_init(&client->login, &client->target, err);
    if (status != HF_OK)
        hf__kube_client_close(client);
    *result = status == HF_OK ? client : NULL;
    return status;
}

void hf__kube_client_stop(hf__kube_client *client)
{
    hf__wakeup_set(&client->stopped);
}

static void close_all(hf__kube_http *list)
{
    while (list != NULL) {
        hf__kube_http *next = list->next;
        hf__kube_http_close(list);
        list = next;
    }
}

void hf__kube_client_close(hf__kube_client *client)
{
    if (client == NULL)
        return;
    close_all(client->idle);
    hf__kube_login_finish(&client->login);
    hf__kube_target_finish(&client->target);
    hf__wakeup_close(&client->stopped);
    pthread_mutex_destroy(&client->mutex);
    free(client);
}

const char *hf__kube_server(const hf__kube_client *client)
{
    return client->target.server;
}

char *hf__kube_lease_path(const hf__kube_client *client, const char *name, const char *query)
{
    char *path;

    if (asprintf(&path, "/apis/coordination.k8s.io/v1/namespaces/%s/leases%s%s%s%s", client->target.namespace,
                 name != NULL ? "/" : "", name != NULL ? name : "", query != NULL ? "?" : "",
                 query != NULL ? query : "") < 0)
        return NULL;
    return path;
}

int hf__kube_fail_stopped(hf_error *err)
{
    return hf__fail(err, HF_EUNREACHABLE, "the client was closed before the API server replied");
}

/* ---- Pauses ---- */

void hf__kube_note_pause(hf__kube_client *client, int64_t *resume_us, const hf__kube_http *http)
{
    int64_t until_us = hf__now_us() + MIN(MAX(http->retry_after_s, 1), PAUSE_MAX_S) * HF_US_PER_S;

    if (http->code != 429 && (http->code != 503 || http->retry_after_s == 0))
        return;
    pthread_mutex_lock(&client->mutex);
    *resume_us = MAX(*resume_us, until_us);
    pthread_mutex_unlock(&client->mutex);
}

int hf__kube_await_resume(hf__kube_client *client, const int64_t *resume_us, int64_t until_us)
{
    struct pollfd stop = {.fd = client->stopped.fd, .events = POLLIN};

    for (;;) {
        int64_t now_us = hf__now_us(), end_us;

        pthread_mutex_lock(&client->mutex);
        end_us = *resume_us;
        pthread_mutex_unlock(&client->mutex);
        if (hf__poll(&stop, 1, MIN(MIN(end_us, until_us) - now_us, HF_US_PER_S)) > 0)
            return HF_CANCELLED;
        if (now_us >= end_us || now_us >= until_us)
            return now_us >= end_us ? HF_OK : HF_BUSY;
    }
}

/* ---- Idle connections ---- */

static int take_connection(hf__kube_client *client, hf__kube_http **http, int64_t deadline_us, hf_error *err)
{
    pthread_mutex_lock(&client->mutex);
    if ((*http = client->idle) != NULL) {
        client->idle = (*http)->next;
        client->idle_count--;
    }
    pthread_mutex_unlock(&client->mutex);
    return *http != NULL ? HF_OK : hf__kube_http_open(http, &client->target, client->stopped.fd, deadline_us, err);
}

/* What ended one connection probably affects the idle ones too: a dead route, an old address, an old certificate. */
static void return_connection(hf__kube_client *client, hf__kube_http *http, bool is_sound)
{
    pthread_mutex_lock(&client->mutex);
    http->next = is_sound && client->idle_count == IDLE_MAX ? NULL : client->idle;
    if (!is_sound) {
        client->idle = NULL;
        client->idle_count = 0;
    } else if (client->idle_count < IDLE_MAX) {
        client->idle = http;
        client->idle_count++;
        http = NULL;
    }
    pthread_mutex_unlock(&client->mutex);
    close_all(http);
}

/* ---- Requests ---- */

typedef struct call {
    hf__kube_client *client;
    const char      *method, *path, *body;
    int64_t          deadline_us;
    hf__kube_reply  *reply;
    hf_error        *err;
} call;

static int exchange(const call *c, hf__kube_http *http, const hf__kube_credential *credential)
{
    int status = hf__kube_http_begin(http, c->method, c->path, c->body, credential, c->err);

    while (status == HF_OK && !http->is_done) {
        if (hf__now_us() >= c->deadline_us)
            return hf__fail(c->err, HF_EUNREACHABLE, "the API server %s did not reply in time",
                            c->client->target.server);
        status = hf__kube_http_step(http, c->client->stopped.fd, c->deadline_us, c->err);
    }
    return status == HF_CANCELLED ? hf__kube_fail_stopped(c->err) : status;
}

static int read_reply(const call *c, const hf__kube_http *http)
{
    hf__kube_reply *reply = c->reply;
    json_error_t    problem;
    json_t         *body;
    int             status;

    reply->received_us = hf__now_us();
    reply->sent_us = http->sent_us;
    reply->date_s = http->date_s;
    reply->code = http->code;
    body = json_loadb(http->body.bytes, http->body.len, JSON_ALLOW_NUL, &problem);
    if (body == NULL && json_error_code(&problem) == json_error_out_of_memory)
        return hf__kube_no_memory(c->err);
    status = hf__kube_judge(&c->client->target, http->code, body, c->err);
    if (status == HF_OK)
        reply->body = body;
    else
        json_decref(body);
    return status;
}

static int send_with(const call *c, const hf__kube_credential *credential)
{
    hf__kube_http *http;
    int            status = take_connection(c->client, &http, c->deadline_us, c->err);

    if (status != HF_OK)
        return status;
    if ((status = exchange(c, http, credential)) == HF_OK)
        status = read_reply(c, http);
    if (http->code == 401)
        hf__kube_login_reject(&c->client->login, credential);
    hf__kube_note_pause(c->client, &c->client->resume_us, http);
    return_connection(c->client, http, http->is_done && http->code != 401);
    return status;
}

static int send_once(const call *c)
{
    hf__kube_client    *client = c->client;
    hf__kube_credential credential;
    int                 status = hf__kube_await_resume(client, &client->resume_us, c->deadline_us);

    c->reply->code = 0;
    if (status != HF_OK)
        return status == HF_BUSY ? hf__kube_judge(&client->target, 429, NULL, c->err) : hf__kube_fail_stopped(c->err);
    if ((status = hf__kube_login_get(&client->login, client->stopped.fd, c->deadline_us, &credential, c->err)) == HF_OK)
        status = send_with(c, &credential);
    hf__kube_credential_finish(&credential);
    return status;
}

static int send_until_answered(const call *c)
{
    for (int refusals = 0;;) {
        int status = send_once(c);

        if (c->reply->code != 429 && (c->reply->code != 401 || ++refusals > 1))
            return status;
    }
}

int hf__kube_call(hf__kube_client *client, const hf__kube_request *request, hf__kube_reply *reply, hf_error *err)
{
    char *path = request->path == NULL ? hf__kube_lease_path(client, request->name, request->query) : NULL;
    char *body = request->body != NULL ? json_dumps(request->body, JSON_COMPACT) : NULL;
    call  c = {client, request->method, path != NULL ? path : request->path, body, request->deadline_us, reply, err};
    int   status;

    *reply = (hf__kube_reply){0};
    if (c.path == NULL || (request->body != NULL && body == NULL))
        status = hf__kube_no_memory(err);
    else
        status = send_until_answered(&c);
    free(path);
    free(body);
    return status;
}
