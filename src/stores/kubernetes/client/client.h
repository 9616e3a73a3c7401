/* SPDX-License-Identifier: MIT */
/*
 * Blocking requests to a Kubernetes API server, for the Leases of one namespace. Any number of threads may call at
 * once: each request has a connection to itself. The client has no thread, and all of its mutexes are leaves.
 */
#ifndef HF_KUBERNETES_CLIENT_CLIENT_H
#define HF_KUBERNETES_CLIENT_CLIENT_H

#include <jansson.h>
#include <stdatomic.h>

#include <holdfast/store.h>

#include "base/url/url_options.h"

typedef struct hf__kube_client hf__kube_client;

/*
 * Reads the URL, and the kubeconfig or the pod's service account. It sends nothing, but waits up to 20 s for an exec
 * plugin: those of the clouds often take longer than a server timeout. `more` has the caller's own options of the URL,
 * and may be NULL. Returns HF_OK or a failure.
 */
[[nodiscard]] int hf__kube_client_open(hf__kube_client **client, const hf_url *url, const hf__option_group *more,
                                       hf_error *err);

/* Makes all running and later calls and watches fail at once with HF_EUNREACHABLE. Any thread may call it. */
void hf__kube_client_stop(hf__kube_client *client);

/* No call may be running, and no watch open. NULL is allowed. */
void hf__kube_client_close(hf__kube_client *client);

const char *hf__kube_server(const hf__kube_client *client); /* "https://host:port", for messages */

#define HF__KUBE_NAME_SIZE 254

/* Whether a Lease may have this name. */
bool hf__kube_is_name(const char *name);

/* The server's flow control may turn one kind of request away and serve the others. So each has its own pause. */
enum hf__kube_purpose : int {
    HF__KUBE_LOCK,
    HF__KUBE_RENEW,
    HF__KUBE_WATCH,
    HF__KUBE_INSPECT,
    HF__KUBE_SWEEP,
    HF__KUBE_PURPOSES
};

typedef struct hf__kube_request {
    const char           *method; /* "GET", "POST", "PUT" or "DELETE" */
    const char           *name;   /* of a Lease; NULL: all Leases of the namespace */
    const char           *query;  /* without the '?', and percent-encoded; may be NULL */
    const json_t         *body;   /* may be NULL */
    int64_t               deadline_us;
    const char           *path; /* of something that is no Lease, such as "/version"; else NULL */
    enum hf__kube_purpose purpose;

    /* NULL, or a later deadline, which another thread may move back as far as deadline_us. Such a request is sent again
     * on a new connection after each resend_ms of silence. */
    const atomic_llong *until_us;
    int64_t             resend_ms;
} hf__kube_request;

typedef struct hf__kube_reply {
    int     code;                 /* the HTTP status; 0: no reply came */
    json_t *body;                 /* an object after HF_OK, which the caller owns; else NULL */
    int64_t date_s;               /* the header Date, in seconds since 1970; 0: none */
    int64_t sent_us, received_us; /* the server read its clock between these times of hf__now_us() */
    bool    repeated;             /* the server may have executed another copy of the request */
} hf__kube_reply;

/*
 * Sends a request. Within the deadline, it repeats the request with a new credential after 401, and after the pause
 * that a 429 asks for. It also repeats it if a reused connection is dead. So a write may get 409 from its own copy.
 *
 * HF_OK: the code is 2xx, 400, 404, 409, 410, 413 or 422. Unless it is 2xx, the body is a Status, and *err quotes it.
 * HF_EREFUSED: TLS, the login or a right has failed. The text says what to do.
 * HF_EUNREACHABLE: no reply in time, 5xx, or 429 until the deadline. Also the first seconds in which the server refuses
 *   a login that has worked, because it does that while it starts.
 * HF_EEXHAUSTED.
 */
[[nodiscard]] int hf__kube_call(hf__kube_client *client, const hf__kube_request *request, hf__kube_reply *reply,
                                hf_error *err);

/* Reports the findings of hf_check() about the server's version, TLS, the login, its rights and the namespace. Each
 * request has timeout_ms. */
[[nodiscard]] int hf__kube_check(hf__kube_client *client, hf_finding_fn *finding, void *arg, int64_t timeout_ms,
                                 hf_error *err);

/* ---- A stream of changes. One thread uses it. ---- */

typedef struct hf__kube_watch hf__kube_watch;

/* Sends nothing yet. `query` is like "fieldSelector=metadata.name%3Dx&resourceVersion=7"; "watch=1" is added. Returns
 * NULL if memory has run out. */
hf__kube_watch *hf__kube_watch_new(hf__kube_client *client, const char *query);

/*
 * Waits for the next event, {"type": ..., "object": ...}, which the caller then owns. The first call connects. Returns
 * HF_OK, with *event NULL if until_us has come; the stream then goes on. Any other result ends the stream for good:
 * HF_EUNREACHABLE (also after a regular end), HF_EREFUSED or HF_EEXHAUSTED. A version that is too old arrives as an
 * event of the type ERROR.
 */
[[nodiscard]] int hf__kube_watch_next(hf__kube_watch *watch, int64_t until_us, json_t **event, hf_error *err);

void hf__kube_watch_free(hf__kube_watch *watch); /* NULL is allowed */

#endif
