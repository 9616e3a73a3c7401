/* SPDX-License-Identifier: MIT */
/* See rights.h. */
#include "stores/kubernetes/client/rights.h"

#include <string.h>

#include "base/time/clock.h"
#include "stores/kubernetes/client/document.h"
#include "stores/kubernetes/client/state.h"

#define GROUP "coordination.k8s.io"
#define REVIEWS "/apis/authorization.k8s.io/v1/"

int hf__kube_ask(hf__kube_client *client, const char *path, json_t *question, json_t **answer, int64_t timeout_ms,
                 hf_error *err)
{
    hf__kube_request request = {question != NULL ? "POST" : "GET", .path = path, .body = question,
                                .deadline_us = hf__after_ms(hf__now_us(), timeout_ms), .purpose = HF__KUBE_INSPECT};
    hf__kube_reply   reply;
    int              status = hf__kube_call(client, &request, &reply, err);

    json_decref(question);
    *answer = reply.code / 100 == 2 ? json_incref(reply.body) : NULL;
    json_decref(reply.body);
    return status == HF_EREFUSED && reply.code != 0 ? HF_OK : status;
}

int hf__kube_may(hf__kube_client *client, const char *verb, const char *name, int *right, int64_t timeout_ms,
                 hf_error *err)
{
    json_t *question =
        json_pack("{s{s{ss ss ss ss ss}}}", "spec", "resourceAttributes", "namespace", client->target.namespace,
                  "group", GROUP, "resource", "leases", "verb", verb, "name", name);
    json_t *answer;
    int     status = hf__kube_ask(client, REVIEWS "selfsubjectaccessreviews", question, &answer, timeout_ms, err);
    bool    allowed = json_is_true(hf__json_get(hf__json_get(answer, "status"), "allowed"));

    *right = answer == NULL ? HF__KUBE_UNTOLD : allowed ? HF__KUBE_ALLOWED : HF__KUBE_DENIED;
    json_decref(answer);
    return status;
}

static bool covers(const json_t *rule, const char *key, const char *word)
{
    const json_t *words = hf__json_get(rule, key);

    for (size_t i = 0; i < json_array_size(words); i++) {
        const char *text = json_string_value(json_array_get(words, i));
        if (text != NULL && (strcmp(text, word) == 0 || strcmp(text, "*") == 0))
            return true;
    }
    return false;
}

/* A Role may name anything, and the names become parts of paths. */
static bool add_names(json_t *names, const json_t *rule)
{
    const json_t *list = hf__json_get(rule, "resourceNames");

    if (!covers(rule, "apiGroups", GROUP) || !covers(rule, "resources", "leases") || !covers(rule, "verbs", "get"))
        return true;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = json_string_value(json_array_get(list, i));
        if (name != NULL && hf__kube_is_name(name) && json_object_set_new(names, name, json_null()) != 0)
            return false;
    }
    return true;
}

static int read_names(json_t **names, const json_t *answer, hf_error *err)
{
    const json_t *rules = hf__json_get(hf__json_get(answer, "status"), "resourceRules");
    json_t       *found = json_object();
    bool          ok = found != NULL;

    for (size_t i = 0; ok && i < json_array_size(rules); i++)
        ok = add_names(found, json_array_get(rules, i));
    if (ok && json_object_size(found) > 0)
        *names = json_incref(found);
    json_decref(found);
    return ok ? HF_OK : hf__kube_no_memory(err);
}

int hf__kube_named_leases(hf__kube_client *client, json_t **names, int64_t timeout_ms, hf_error *err)
{
    json_t *answer;
    int     right, status = hf__kube_may(client, "get", "", &right, timeout_ms, err);

    *names = NULL;
    if (status != HF_OK || right != HF__KUBE_DENIED)
        return status;
    status =
        hf__kube_ask(client, REVIEWS "selfsubjectrulesreviews",
                     json_pack("{s{ss}}", "spec", "namespace", client->target.namespace), &answer, timeout_ms, err);
    if (status == HF_OK)
        status = read_names(names, answer, err);
    json_decref(answer);
    return status;
}
