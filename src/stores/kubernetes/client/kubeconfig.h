/* SPDX-License-Identifier: MIT */
/* Choosing a context in kubeconfig files, by kubectl's rules. */
#ifndef HF_KUBERNETES_CLIENT_KUBECONFIG_H
#define HF_KUBERNETES_CLIENT_KUBECONFIG_H

#include <jansson.h>

#include <holdfast.h>

/*
 * Sets the members "cluster", "user" and perhaps "namespace" of `context`. Their paths are absolute, and the members
 * named "...-data" are decoded.
 *
 * If `is_list`, ':' separates several paths, and missing files are skipped. The first file that has a name defines it.
 * `name` is the context's, or NULL for the current one.
 */
[[nodiscard]] int hf__kubeconfig_read(json_t *context, const char *paths, bool is_list, const char *name,
                                      hf_error *err);

#endif
