/* SPDX-License-Identifier: MIT */
/* The current credential of a client: a token, a token file that is read for each request, or a plugin's output. */
#ifndef HF_KUBERNETES_CLIENT_LOGIN_H
#define HF_KUBERNETES_CLIENT_LOGIN_H

#include <pthread.h>

#include "base/url/password.h"
#include "stores/kubernetes/client/plugin.h"

typedef struct hf__kube_login {
    const hf__kube_target *target;
    hf__password          *token_file; /* may be NULL */
    bool                   uses_plugin;

    pthread_mutex_t  mutex; /* guards the rest */
    pthread_cond_t   changed;
    json_t          *issued; /* by the plugin; NULL: it must run */
    int64_t          expires_us;
    uint64_t         issue;      /* counts the plugin's credentials */
    bool             is_running; /* one thread attends to `plugin`, without the mutex */
    hf__kube_plugin *plugin;
} hf__kube_login;

/* A caller's copy. Each text may be NULL. */
typedef struct hf__kube_credential {
    char    *token;
    char    *certificate, *key; /* PEM, from a plugin */
    uint64_t issue;
} hf__kube_credential;

/* `login` starts zeroed. It runs the plugin. Call hf__kube_login_finish() after a failure too. */
[[nodiscard]] int hf__kube_login_init(hf__kube_login *login, const hf__kube_target *target, hf_error *err);
void              hf__kube_login_finish(hf__kube_login *login);

/* It may wait for the plugin. Call hf__kube_credential_finish() after a failure too. */
[[nodiscard]] int hf__kube_login_get(hf__kube_login *login, int stop_fd, int64_t deadline_us,
                                     hf__kube_credential *credential, hf_error *err);
void              hf__kube_credential_finish(hf__kube_credential *credential);

/* The server has answered this credential with 401. */
void hf__kube_login_reject(hf__kube_login *login, const hf__kube_credential *credential);

#endif
