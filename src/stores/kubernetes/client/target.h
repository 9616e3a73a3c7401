/* SPDX-License-Identifier: MIT */
/* The server, the login and the namespace that a `kubernetes:` URL stands for. Nothing changes them later. */
#ifndef HF_KUBERNETES_CLIENT_TARGET_H
#define HF_KUBERNETES_CLIENT_TARGET_H

#include <jansson.h>

#include "base/url/host_list.h"
#include "base/url/tls_config.h"
#include "base/url/url_options.h"

typedef struct hf__kube_target {
    json_t *context;        /* owns what the next five point to */
    json_t *cluster, *user; /* as hf__kubeconfig_read() gives them, whatever their source */
    const char *namespace;
    const char         *server; /* its URL */
    const char         *prefix; /* the path in that URL, such as a gateway has; without a last '/' */
    hf__host_port      *host;
    size_t              host_count;
    bool                has_tls;
    enum hf__tls_verify verify;
    char                source[200];  /* for messages */
    const char         *login_source; /* likewise: `source`, or the option that replaces its login */
    const char         *ca_source;    /* and its CA */
} hf__kube_target;

/* `target` starts zeroed. Call hf__kube_target_finish() after a failure too. */
[[nodiscard]] int hf__kube_target_read(hf__kube_target *target, const hf_url *url, const hf__option_group *more,
                                       hf_error *err);
void              hf__kube_target_finish(hf__kube_target *target);

#endif
