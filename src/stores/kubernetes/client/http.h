/* SPDX-License-Identifier: MIT */
/* One HTTP/1.1 connection to the server, on libcurl. One thread at a time uses it. */
#ifndef HF_KUBERNETES_CLIENT_HTTP_H
#define HF_KUBERNETES_CLIENT_HTTP_H

#include <curl/curl.h>

#include "base/buffer.h"
#include "stores/kubernetes/client/login.h"

typedef struct hf__kube_http {
    /* The current exchange. */
    int        code;    /* 0 until the headers are complete */
    bool       is_done; /* the whole body has come */
    hf__buffer body;    /* the caller may remove bytes */
    int64_t    sent_us; /* when the first copy began to leave: libcurl repeats it if a reused connection is dead */
    int        sends;   /* how many copies have */
    int64_t    date_s, retry_after_s; /* 0: there is no such header */

    struct hf__kube_http *next; /* for the owner's use */

    const hf__kube_target *target;
    CURLM                 *multi;
    CURL                  *easy;
    struct curl_slist     *addresses, *route, *headers;
    char                   problem[CURL_ERROR_SIZE];
} hf__kube_http;

/* Resolves the host's name. It gives up at the deadline, or when stop_fd is readable. */
[[nodiscard]] int hf__kube_http_open(hf__kube_http **http, const hf__kube_target *target, int stop_fd,
                                     int64_t deadline_us, hf_error *err);
void              hf__kube_http_close(hf__kube_http *http); /* NULL is allowed */

/* Prepares an exchange. `path` includes the query, and `body` is JSON or NULL. It keeps no pointer. */
[[nodiscard]] int hf__kube_http_begin(hf__kube_http *http, const char *method, const char *path, const char *body,
                                      const hf__kube_credential *credential, hf_error *err);

/*
 * Waits for the socket until until_us at most, and then does the I/O that is possible. Returns HF_CANCELLED if stop_fd
 * is readable. After any result but HF_OK, only closing is left.
 */
[[nodiscard]] int hf__kube_http_step(hf__kube_http *http, int stop_fd, int64_t until_us, hf_error *err);

#endif
