/* SPDX-License-Identifier: MIT */
/* Arbitrary bytes as a kubeconfig. It gives a context that consists of objects, or a refusal with a message. */
#include "stores/kubernetes/client/kubeconfig.h"

#include "faults/fuzz/file.h"
#include "faults/fuzz/fuzz.h"

static bool is_absent_or_object(const json_t *context, const char *name)
{
    const json_t *member = json_object_get(context, name);

    return !member || json_is_object(member);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t  *context = json_object();
    hf_error err = {0};
    int      status = hf__kubeconfig_read(context, fuzz_file(data, size), false, NULL, &err);

    if (status == HF_OK)
        NEED(is_absent_or_object(context, "cluster") && is_absent_or_object(context, "user"));
    else
        NEED(status < 0 && err.status == status && err.text[0] != '\0');
    json_decref(context);
    return 0;
}
