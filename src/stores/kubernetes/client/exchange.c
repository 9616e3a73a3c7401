/* SPDX-License-Identifier: MIT */
/*
 * See exchange.h. A slow server and a dead connection are both silent. So a renewal keeps its connection, and sends
 * copies on new ones. The first reply counts.
 */
#include "stores/kubernetes/client/exchange.h"

#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/kubernetes/client/errors.h"

#define IDLE_MAX 8
#define COPIES_MAX 5
#define LOOK_MS 20 /* how often a request that has copies looks at each of them, and at its deadline */

/* ---- Idle connections ---- */

static void close_all(hf__kube_http *list)
{
    while (list != NULL) {
        hf__kube_http *next = list->next;
        hf__kube_http_close(list);
        list = next;
    }
}

void hf__kube_close_idle(hf__kube_client *client)
{
    hf__kube_http *idle;

    pthread_mutex_lock(&client->mutex);
    idle = client->idle;
    client->idle = NULL;
    client->idle_count = 0;
    pthread_mutex_unlock(&client->mutex);
    close_all(idle);
}

/* A new connection costs two round trips, so the sweep leaves the last one to the locks. */
static hf__kube_http *take_idle(hf__kube_client *client, int purpose)
{
    hf__kube_http *http = NULL;

    pthread_mutex_lock(&client->mutex);
    if (client->idle_count > (purpose == HF__KUBE_SWEEP ? 1 : 0)) {
        http = client->idle;
        client->idle = http->next;
        client->idle_count--;
    }
    pthread_mutex_unlock(&client->mutex);
    return http;
}

/* What ended one connection probably affects the idle ones too: a dead route, an old address, an old certificate. */
void hf__kube_return_connection(hf__kube_client *client, hf__kube_http *http, bool is_sound)
{
    if (!is_sound)
        hf__kube_close_idle(client);
    pthread_mutex_lock(&client->mutex);
    if (is_sound && client->idle_count < IDLE_MAX) {
        http->next = client->idle;
        client->idle = http;
        client->idle_count++;
        http = NULL;
    }
    pthread_mutex_unlock(&client->mutex);
    hf__kube_http_close(http);
}

/* ---- The copies of a request ---- */

typedef struct flight {
    hf__kube_exchange         *exchange;
    const hf__kube_credential *credential;
    hf_error                  *err;
    hf__kube_http             *copies[COPIES_MAX]; /* the oldest comes first */
    size_t                     count;
    int                        sends;   /* of the copies that have left the flight */
    int64_t                    next_us; /* of the next copy; 0: the first */
} flight;

int64_t hf__kube_deadline(const hf__kube_request *request)
{
    return request->until_us != NULL ? atomic_load(request->until_us) : request->deadline_us;
}

static hf__kube_http *take_copy(flight *f, size_t index)
{
    hf__kube_http *http = f->copies[index];

    for (f->count--; index < f->count; index++)
        f->copies[index] = f->copies[index + 1];
    f->sends += http->sends;
    return http;
}

static void give_up_copy(flight *f, size_t index)
{
    hf__kube_return_connection(f->exchange->client, take_copy(f, index), false);
}

/* The oldest copy stays, because a slow server answers it first. */
static int add_copy(flight *f)
{
    const hf__kube_exchange *e = f->exchange;
    const hf__kube_request  *request = e->request;
    hf__kube_http           *http = f->next_us == 0 ? take_idle(e->client, request->purpose) : NULL;
    int                      status = HF_OK;

    f->next_us = request->until_us != NULL ? hf__after_ms(hf__now_us(), request->resend_ms) : HF_NEVER_US;
    if (http == NULL)
        status = hf__kube_http_open(&http, &e->client->target, e->client->stopped.fd,
                                    MIN(hf__kube_deadline(request), MAX(request->deadline_us, f->next_us)), f->err);
    if (status != HF_OK)
        return status;
    if (f->count == COPIES_MAX)
        give_up_copy(f, 1);
    f->copies[f->count++] = http;
    status = hf__kube_http_begin(http, request->method, e->path, e->body, f->credential, f->err);
    if (status != HF_OK)
        give_up_copy(f, f->count - 1);
    return status;
}

/* Only the newest copy waits for its socket. */
static int step_copy(flight *f, size_t index)
{
    const hf__kube_request *request = f->exchange->request;
    int64_t                 now_us = hf__now_us(), until_us = MIN(request->deadline_us, f->next_us);

    if (index + 1 < f->count)
        until_us = now_us;
    else if (f->count > 1 || now_us >= until_us)
        until_us = MIN(hf__after_ms(now_us, LOOK_MS), hf__kube_deadline(request));
    return hf__kube_http_step(f->copies[index], f->exchange->client->stopped.fd, until_us, f->err);
}

/* Returns the status of the last copy that has failed, or HF_OK. */
static int step_copies(flight *f, hf__kube_http **answered)
{
    int status = HF_OK;

    for (size_t i = 0; i < f->count && *answered == NULL;) {
        int stepped = step_copy(f, i);

        if (stepped != HF_OK) {
            status = stepped;
            give_up_copy(f, i);
        } else if (f->copies[i]->is_done) {
            *answered = take_copy(f, i);
        } else {
            i++;
        }
    }
    return status;
}

static int await_reply(flight *f, hf__kube_http **answered)
{
    const hf__kube_exchange *e = f->exchange;
    int                      status;

    do {
        if (hf__now_us() >= hf__kube_deadline(e->request))
            return hf__fail(f->err, HF_EUNREACHABLE, "the API server %s did not reply in time",
                            e->client->target.server);
        status = hf__now_us() >= f->next_us ? add_copy(f) : step_copies(f, answered);
    } while (*answered == NULL && f->count > 0);
    if (*answered != NULL)
        return HF_OK;
    return status == HF_CANCELLED ? hf__kube_fail_stopped(f->err) : status;
}

int hf__kube_exchange_run(hf__kube_exchange *exchange, const hf__kube_credential *credential, hf__kube_http **answered,
                          hf_error *err)
{
    flight f = {exchange, credential, err};
    int    status;

    *answered = NULL;
    status = await_reply(&f, answered);
    while (f.count > 0)
        give_up_copy(&f, 0);
    exchange->repeated = exchange->repeated || f.sends > 1;
    return status;
}
