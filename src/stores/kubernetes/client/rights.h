/* SPDX-License-Identifier: MIT */
/* What the server says about the rights of the login. Every login may ask that. */
#ifndef HF_KUBERNETES_CLIENT_RIGHTS_H
#define HF_KUBERNETES_CLIENT_RIGHTS_H

#include "stores/kubernetes/client/client.h"

/* Each request of these functions has timeout_ms. */

/* Consumes `question`; NULL makes a GET. *answer is NULL if the server refuses. Fails only if it is unreachable. */
[[nodiscard]] int hf__kube_ask(hf__kube_client *client, const char *path, json_t *question, json_t **answer,
                               int64_t timeout_ms, hf_error *err);

enum hf__kube_right { HF__KUBE_DENIED, HF__KUBE_ALLOWED, HF__KUBE_UNTOLD };

/* Whether the login may use a verb on this Lease. An empty name stands for all Leases of the namespace. */
[[nodiscard]] int hf__kube_may(hf__kube_client *client, const char *verb, const char *name, int *right,
                               int64_t timeout_ms, hf_error *err);

/* If Roles let the login read only the Leases that they name, *names is an object with those keys. Else it is NULL. */
[[nodiscard]] int hf__kube_named_leases(hf__kube_client *client, json_t **names, int64_t timeout_ms, hf_error *err);

#endif
