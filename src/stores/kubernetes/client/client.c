/* SPDX-License-Identifier: MIT */
/* See client.h. */
#include "stores/kubernetes/client/client.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/os/poll.h"
#include "base/time/clock.h"
#include "stores/kubernetes/client/document.h"
#include "stores/kubernetes/client/errors.h"
#include "stores/kubernetes/client/exchange.h"

#define PAUSE_MAX_S 60
#define RENEWAL_PAUSE_DIVISOR 4 /* a renewal pauses for at most this fraction of its time */
#define START_MS 15000          /* how long a server that starts may refuse a login */

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyz0123456789"

enum { UNAUTHORIZED = 401, FORBIDDEN = 403, TOO_MANY_REQUESTS = 429, UNAVAILABLE = 503 };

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

void hf__kube_client_close(hf__kube_client *client)
{
    if (client == NULL)
        return;
    hf__kube_close_idle(client);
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

bool hf__kube_is_name(const char *name)
{
    for (const char *part = name;; part++) {
        size_t len = strspn(part, ALPHANUMERIC "-");
        if (len == 0 || part[0] == '-' || part[len - 1] == '-')
            return false;
        part += len;
        if (*part != '.')
            return *part == '\0' && part - name < HF__KUBE_NAME_SIZE;
    }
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

/* ---- Pauses ---- */

void hf__kube_note_pause(hf__kube_client *client, int purpose, const hf__kube_http *http, int64_t latest_us)
{
    int64_t until_us = hf__now_us() + MIN(MAX(http->retry_after_s, 1), PAUSE_MAX_S) * HF_US_PER_S;

    if (http->code != TOO_MANY_REQUESTS && (http->code != UNAVAILABLE || http->retry_after_s == 0))
        return;
    pthread_mutex_lock(&client->mutex);
    client->resume_us[purpose] = MAX(client->resume_us[purpose], MIN(until_us, latest_us));
    pthread_mutex_unlock(&client->mutex);
}

int hf__kube_await_resume(hf__kube_client *client, int purpose, int64_t until_us)
{
    struct pollfd stop = {.fd = client->stopped.fd, .events = POLLIN};

    for (;;) {
        int64_t now_us = hf__now_us(), end_us;

        pthread_mutex_lock(&client->mutex);
        end_us = client->resume_us[purpose];
        pthread_mutex_unlock(&client->mutex);
        if (hf__poll(&stop, 1, MIN(MIN(end_us, until_us) - now_us, HF_US_PER_S)) > 0)
            return HF_CANCELLED;
        if (now_us >= end_us || now_us >= until_us)
            return now_us >= end_us ? HF_OK : HF_BUSY;
    }
}

/* ---- Requests ---- */

typedef struct call {
    hf__kube_exchange exchange;
    hf__kube_reply   *reply;
    hf_error         *err;
} call;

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
    status = hf__kube_judge(&c->exchange.client->target, http->code, body, c->err);
    if (status == HF_OK)
        reply->body = body;
    else
        json_decref(body);
    return status;
}

/* A renewal that waited for as long as the server asks could lose its lock. */
static int64_t pause_limit_us(const hf__kube_request *request)
{
    int64_t now_us = hf__now_us();

    if (request->purpose != HF__KUBE_RENEW)
        return HF_NEVER_US;
    return now_us + MAX((hf__kube_deadline(request) - now_us) / RENEWAL_PAUSE_DIVISOR, HF_US_PER_S);
}

static int send_with(call *c, const hf__kube_credential *credential)
{
    hf__kube_client *client = c->exchange.client;
    hf__kube_http   *http;
    int              status = hf__kube_exchange_run(&c->exchange, credential, &http, c->err);

    if (status != HF_OK)
        return status;
    status = read_reply(c, http);
    if (http->code == UNAUTHORIZED)
        hf__kube_login_reject(&client->login, credential);
    hf__kube_note_pause(client, c->exchange.request->purpose, http, pause_limit_us(c->exchange.request));
    hf__kube_return_connection(client, http, http->code != UNAUTHORIZED);
    return status;
}

static int send_once(call *c)
{
    hf__kube_client        *client = c->exchange.client;
    const hf__kube_request *request = c->exchange.request;
    hf__kube_credential     credential;
    int                     status = hf__kube_await_resume(client, request->purpose, hf__kube_deadline(request));

    c->reply->code = 0;
    if (status == HF_BUSY)
        return hf__kube_judge(&client->target, TOO_MANY_REQUESTS, NULL, c->err);
    if (status != HF_OK)
        return hf__kube_fail_stopped(c->err);
    status = hf__kube_login_get(&client->login, client->stopped.fd, hf__kube_deadline(request), &credential, c->err);
    if (status == HF_OK)
        status = send_with(c, &credential);
    hf__kube_credential_finish(&credential);
    return status;
}

static int send_until_answered(call *c)
{
    for (int refusals = 0;;) {
        int status = send_once(c);

        if (c->reply->code != TOO_MANY_REQUESTS && (c->reply->code != UNAUTHORIZED || ++refusals > 1))
            return status;
    }
}

static int send_request(hf__kube_client *client, const hf__kube_request *request, hf__kube_reply *reply, hf_error *err)
{
    char *path = request->path == NULL ? hf__kube_lease_path(client, request->name, request->query) : NULL;
    char *body = request->body != NULL ? json_dumps(request->body, JSON_COMPACT) : NULL;
    call  c = {{client, request, path != NULL ? path : request->path, body, reply->repeated}, reply, err};
    int   status;

    if (c.exchange.path == NULL || (request->body != NULL && body == NULL))
        status = hf__kube_no_memory(err);
    else
        status = send_until_answered(&c);
    reply->repeated = c.exchange.repeated;
    free(path);
    free(body);
    return status;
}

/* ---- A server that has just started refuses logins, until it has loaded its accounts and Roles ---- */

static bool is_refusal(const hf__kube_reply *reply)
{
    return reply->code == UNAUTHORIZED || reply->code == FORBIDDEN;
}

static bool is_read(const hf__kube_request *request)
{
    return strcmp(request->method, "GET") == 0;
}

/* After a failure, the next refusal may come from a server that has started anew. */
static void note_no_refusal(hf__kube_client *client, const hf__kube_request *request, int status)
{
    pthread_mutex_lock(&client->mutex);
    client->refused_us[is_read(request)] = 0;
    if (status != HF_OK)
        client->refused_us[!is_read(request)] = 0;
    else if (is_read(request))
        snprintf(client->readable, sizeof client->readable, "%s", request->name);
    pthread_mutex_unlock(&client->mutex);
}

static bool recall_readable(hf__kube_client *client, char name[HF__KUBE_NAME_SIZE])
{
    pthread_mutex_lock(&client->mutex);
    strcpy(name, client->readable);
    pthread_mutex_unlock(&client->mutex);
    return name[0] != '\0';
}

static bool can_read(hf__kube_client *client, const char *name, const hf__kube_request *refused)
{
    hf__kube_request request = *refused;
    hf__kube_reply   reply = {0};
    hf_error         err;
    int              status;

    request.method = "GET";
    request.name = name;
    request.query = request.path = NULL;
    request.body = NULL;
    status = send_request(client, &request, &reply, &err);
    json_decref(reply.body);
    return status == HF_OK;
}

static bool may_be_starting(hf__kube_client *client, const hf__kube_request *refused)
{
    int64_t now_us = hf__now_us(), since_us;

    pthread_mutex_lock(&client->mutex);
    if (client->refused_us[is_read(refused)] == 0)
        client->refused_us[is_read(refused)] = now_us;
    since_us = client->refused_us[is_read(refused)];
    pthread_mutex_unlock(&client->mutex);
    return now_us < hf__after_ms(since_us, START_MS);
}

/* A refusal is final at once if it comes again after a read that the server has allowed. */
int hf__kube_call(hf__kube_client *client, const hf__kube_request *request, hf__kube_reply *reply, hf_error *err)
{
    char readable[HF__KUBE_NAME_SIZE];
    int  status;

    *reply = (hf__kube_reply){0};
    status = send_request(client, request, reply, err);
    if (is_refusal(reply) && request->purpose != HF__KUBE_SWEEP && recall_readable(client, readable)) {
        if (reply->code == FORBIDDEN && can_read(client, readable, request))
            status = send_request(client, request, reply, err);
        else if (may_be_starting(client, request))
            return err->status = HF_EUNREACHABLE;
    }
    if (!is_refusal(reply) && request->name != NULL)
        note_no_refusal(client, request, status);
    return status;
}
