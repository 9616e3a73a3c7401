/* SPDX-License-Identifier: MIT */
/* What the server's replies mean. */
#ifndef HF_KUBERNETES_CLIENT_ERRORS_H
#define HF_KUBERNETES_CLIENT_ERRORS_H

#include "stores/kubernetes/client/target.h"

/* What to tell a user who lacks a right on Leases. */
typedef struct hf__kube_advice {
    char role[200], binding[400]; /* two commands of kubectl that grant all rights */
    char doubt[200];              /* why the namespace may be the wrong one; else empty */
} hf__kube_advice;

/* `user` has no single quote. */
void hf__kube_advise(hf__kube_advice *advice, const char *namespace, const char *user);

/* Returns the status that hf__kube_call() has for a reply. `body` may be NULL. Fills *err unless the code is 2xx. */
[[nodiscard]] int hf__kube_judge(const hf__kube_target *target, int code, const json_t *body, hf_error *err);

[[nodiscard]] int hf__kube_fail_stopped(hf_error *err);

#endif
