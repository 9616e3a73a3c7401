/* SPDX-License-Identifier: MIT */
/* A client's state, and the steps that requests and watches share. */
#ifndef HF_KUBERNETES_CLIENT_STATE_H
#define HF_KUBERNETES_CLIENT_STATE_H

#include "base/os/wakeup.h"
#include "stores/kubernetes/client/client.h"
#include "stores/kubernetes/client/http.h"

struct hf__kube_client {
    hf__kube_target target;
    hf__kube_login  login;
    hf__wakeup      stopped;

    pthread_mutex_t mutex; /* guards the rest */
    hf__kube_http  *idle;  /* the last one used comes first */
    size_t          idle_count;
    int64_t         resume_us[HF__KUBE_PURPOSES]; /* the server has asked for no such request before then */
    char            readable[HF__KUBE_NAME_SIZE]; /* the last Lease that the login could read; empty: none */
    int64_t         refused_us[2];                /* since when the server refuses writes, and reads; 0: it does not */
};

/* The path of the Leases, or of one, with a query. Both may be NULL. Returns NULL if memory has run out. */
char *hf__kube_lease_path(const hf__kube_client *client, const char *name, const char *query);

/* If the reply asks for a pause, notes that for the requests of this purpose. The pause ends by latest_us. */
void hf__kube_note_pause(hf__kube_client *client, int purpose, const hf__kube_http *http, int64_t latest_us);

/* Sleeps until the pause of this purpose is over. Returns HF_OK; HF_BUSY at until_us; HF_CANCELLED if the client has
 * stopped. */
[[nodiscard]] int hf__kube_await_resume(hf__kube_client *client, int purpose, int64_t until_us);

#endif
