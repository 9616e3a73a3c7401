/* SPDX-License-Identifier: MIT */
/* Carries one request to the server and its reply back, on the client's idle connections or on new ones. */
#ifndef HF_KUBERNETES_CLIENT_EXCHANGE_H
#define HF_KUBERNETES_CLIENT_EXCHANGE_H

#include "stores/kubernetes/client/state.h"

typedef struct hf__kube_exchange {
    hf__kube_client        *client;
    const hf__kube_request *request;
    const char             *path, *body; /* the request's, as text */

    bool repeated; /* more than one copy was sent */
} hf__kube_exchange;

/* When the request ends at the latest. A renewal's time may change. */
int64_t hf__kube_deadline(const hf__kube_request *request);

/* After HF_OK, *answered has the whole reply, and the caller returns that connection. */
[[nodiscard]] int hf__kube_exchange_run(hf__kube_exchange *exchange, const hf__kube_credential *credential,
                                        hf__kube_http **answered, hf_error *err);

/* Keeps a connection for the next request, or closes it. */
void hf__kube_return_connection(hf__kube_client *client, hf__kube_http *http, bool is_sound);

void hf__kube_close_idle(hf__kube_client *client);

#endif
