/* SPDX-License-Identifier: MIT */
/* See handle.h. */
#include "serve/handle.h"

#include <stdlib.h>
#include <string.h>

static int open_member(hf_lock **lock, hf_client *client, const char *name, const struct serve_request *request,
                       hf_error *err)
{
    switch (request->op) {
    case OP_READER:
        return hf_reader(lock, client, name, &request->lock, err);
    case OP_WRITER:
        return hf_writer(lock, client, name, &request->lock, err);
    case OP_SEMAPHORE:
        return hf_semaphore(lock, client, name, request->limit, &request->lock, err);
    case OP_ONCE:
        return hf_once(lock, client, name, &request->once, &request->lock, err);
    default:
        return hf_mutex(lock, client, name, &request->lock, err);
    }
}

static bool has_member(const struct handle *handle, const char *name)
{
    for (size_t i = 0; i < handle->count; i++)
        if (strcmp(hf_name(handle->members[i]), name) == 0)
            return true;
    return false;
}

/* A name that is given twice would wait for itself. */
int handle_open(struct handle *handle, hf_client *client, const struct serve_request *request, hf_error *err)
{
    *handle = (struct handle){.members = calloc(json_array_size(request->names), sizeof(hf_lock *))};
    if (handle->members == NULL) {
        *err = (hf_error){.status = HF_EEXHAUSTED, .text = "the agent is out of memory"};
        return err->status;
    }
    for (size_t i = 0; i < json_array_size(request->names); i++) {
        const char *name = json_string_value(json_array_get(request->names, i));
        if (!has_member(handle, name) &&
            open_member(&handle->members[handle->count++], client, name, request, err) != HF_OK)
            return err->status;
    }
    if (handle->count > 1)
        return hf_all(&handle->lock, handle->members, handle->count, NULL, err);
    handle->lock = handle->members[0];
    return HF_OK;
}

void handle_free(struct handle *handle)
{
    if (handle->count > 1)
        hf_free(handle->lock);
    for (size_t i = 0; i < handle->count; i++)
        hf_free_start(handle->members[i]);
    free(handle->members);
}

/* A client that guarded only some of its names would not notice. */
static bool others_have_stamps(const struct handle *handle)
{
    char stamp[HF_STAMP_SIZE];

    for (size_t i = 1; i < handle->count; i++)
        if (hf_stamp(handle->members[i], stamp, NULL) != HF_OK)
            return false;
    return true;
}

static void describe_stamps(const struct handle *handle, struct output *output)
{
    size_t count = others_have_stamps(handle) ? handle->count : 0;
    char   stamp[HF_STAMP_SIZE];

    output_json(output, ",\"stamps\":[");
    for (size_t i = 0; i < count && hf_stamp(handle->members[i], stamp, NULL) == HF_OK; i++)
        output_plain(output, i > 0 ? "," : "", stamp);
    output_json(output, "]");
}

void handle_describe_grant(const struct handle *handle, struct output *output)
{
    hf_period period;

    output_number(output, ",\"fence\":\"", hf_fence(handle->members[0]));
    output_json(output, "\"");
    describe_stamps(handle, output);
    if (hf_once_period(handle->members[0], &period) == HF_OK)
        output_string(output, ",\"period\":", period.label);
}

void handle_describe_result(const struct handle *handle, struct output *output)
{
    static const char digits[] = "0123456789abcdef";
    unsigned char     result[HF_RESULT_MAX];
    char              hex[2 * HF_RESULT_MAX + 1], *at = hex;
    int64_t           length = hf_result(handle->lock, result, sizeof(result));

    for (int64_t i = 0; i < length; i++) {
        *at++ = digits[result[i] >> 4];
        *at++ = digits[result[i] & 15];
    }
    *at = '\0';
    output_plain(output, ",\"result\":", hex);
}
