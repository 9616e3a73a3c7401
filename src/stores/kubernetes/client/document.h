/* SPDX-License-Identifier: MIT */
/* YAML files as JSON values, and access to their texts. */
#ifndef HF_KUBERNETES_CLIENT_DOCUMENT_H
#define HF_KUBERNETES_CLIENT_DOCUMENT_H

#include <holdfast.h>

#include "stores/shared/json.h"

/* Reads the first document of a YAML or JSON file. Each scalar becomes a string or null. */
[[nodiscard]] int hf__kube_document_read(json_t **document, const char *path, hf_error *err);

/* NULL unless the member is a string that is not empty. `object` may be NULL. */
const char *hf__kube_text(const json_t *object, const char *key);

/* Whether a member of a document is YAML's true. */
bool hf__kube_is_true(const json_t *object, const char *key);

/* Sets a member to a text, which need not be UTF-8. Both return false if memory has run out. */
bool hf__kube_set(json_t *object, const char *key, const char *text);

/* Likewise for an absolute path. A relative `path` starts at the folder of the file `beside`, or at the working folder
 * if that is NULL. Links are not resolved, since a rotation often changes their targets. */
bool hf__kube_set_path(json_t *object, const char *key, const char *path, const char *beside);

[[nodiscard]] int hf__kube_no_memory(hf_error *err);

#endif
