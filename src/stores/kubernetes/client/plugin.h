/* SPDX-License-Identifier: MIT */
/* One run of a kubeconfig's exec plugin: a program that prints a credential. It gets no terminal and no input. */
#ifndef HF_KUBERNETES_CLIENT_PLUGIN_H
#define HF_KUBERNETES_CLIENT_PLUGIN_H

#include "stores/kubernetes/client/target.h"

typedef struct hf__kube_plugin hf__kube_plugin;

/*
 * Starts the program if *plugin is NULL, and waits for it until the deadline, or until stop_fd is readable. After HF_OK
 * the caller owns *credential, the "status" of an ExecCredential.
 *
 * A program that has not ended stays in *plugin, for a minute at most. So a slow one can serve a later request.
 */
[[nodiscard]] int hf__kube_plugin_run(hf__kube_plugin **plugin, const hf__kube_target *target, int stop_fd,
                                      int64_t deadline_us, json_t **credential, hf_error *err);

/* Kills the program if it still runs. NULL is allowed. */
void hf__kube_plugin_free(hf__kube_plugin *plugin);

#endif
