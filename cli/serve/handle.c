/* SPDX-License-Identifier: MIT */
/* See handle.h. */
#include "serve/handle.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "base/hex.h"
#include "common/full_result.h"
#include "serve/agent.h"
#include "serve/host.h"

#define DAY_MS INT64_C(86400000)

/* A result with this tag is an error in the clients of every release; see src/stores/formats.md. */
static const char cut_result[] = "\x1eholdfast:lost\nit was cut at 64 KiB";

/* A periodic call belongs to the time when it began, even if it then had to wait for a connection or a new agent. */
static int open_once(hf_lock **lock, hf_client *client, const char *name, const struct serve_request *request,
                     hf_error *err)
{
    hf_once_options once = request->once;

    if (request->age_ms > 0)
        once.begun_ms = host_wall_ms() - request->age_ms;
    return hf_once(lock, client, name, &once, &request->lock, err);
}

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
        return open_once(lock, client, name, request, err);
    default:
        return hf_mutex(lock, client, name, &request->lock, err);
    }
}

bool handle_has_name(const struct handle *handle, const char *name)
{
    for (size_t i = 0; i < handle->count; i++)
        if (strcmp(hf_name(handle->members[i]), name) == 0)
            return true;
    return false;
}

/* A name that is given twice would wait for itself. */
static int open_members(struct handle *handle, hf_client *client, const struct serve_request *request, hf_error *err)
{
    json_t *seen = NULL;
    int     status = HF_OK;

    if (json_array_size(request->names) > 1 && (seen = json_object()) == NULL)
        return agent_fail_exhausted(err);
    for (size_t i = 0; i < json_array_size(request->names) && status == HF_OK; i++) {
        const char *name = json_string_value(json_array_get(request->names, i));
        if (json_object_get(seen, name) != NULL)
            continue;
        status = open_member(&handle->members[handle->count++], client, name, request, err);
        if (status == HF_OK && seen != NULL && json_object_set_new_nocheck(seen, name, json_null()) != 0)
            status = agent_fail_exhausted(err);
    }
    json_decref(seen);
    return status;
}

int handle_open(struct handle *handle, hf_client *client, const struct serve_request *request, hf_error *err)
{
    *handle = (struct handle){.members = calloc(json_array_size(request->names), sizeof(hf_lock *)),
                              .keep_ms = request->once.keep_ms};
    if (handle->members == NULL)
        return agent_fail_exhausted(err);
    if (open_members(handle, client, request, err) != HF_OK)
        return err->status;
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

/* Work without periods gets one that has the handle's name, and has ended. */
static hf_period period_of(const struct handle *handle)
{
    hf_period period = {0};

    if (hf_once_period(handle->lock, &period) != HF_OK)
        snprintf(period.name, sizeof(period.name), "%s", hf_name(handle->lock));
    return period;
}

/* How long a mark that is written now must last, to cover the whole period and the request's keep_ms. */
static int64_t keep_ms_of(const struct handle *handle, const hf_period *period)
{
    int64_t until_end_ms = period->end_ms - 1000 * (int64_t)time(NULL);

    return MAX(handle->keep_ms, MAX(period->end_ms - period->start_ms, until_end_ms) + DAY_MS);
}

bool handle_has_full_result(const struct handle *handle)
{
    return hf_result(handle->lock, NULL, 0) == HF_RESULT_MAX;
}

int handle_check_result(struct handle *handle, hf_client *client, hf_error *err)
{
    hf_period period = period_of(handle);
    hf_error  failure;
    bool      is_whole;

    if (full_result_is_whole(client, period.name, err->holder.pid, &is_whole, &failure) != HF_OK)
        *err = failure;
    handle->is_cut = !is_whole;
    return err->status;
}

int handle_complete(struct handle *handle, hf_client *client, int64_t pid, const struct bytes *result, hf_error *err)
{
    if (result->length == HF_RESULT_MAX) {
        hf_period period = period_of(handle);
        (void)full_result_forget(client, period.name, pid, NULL); /* an earlier mark is right too, but ends sooner */
        full_result_mark_whole(client, period.name, pid, keep_ms_of(handle, &period));
    }
    return hf_complete(handle->lock, result->data, result->length, err);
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

/* The mark that a transaction writes for this period into the application's database. */
static void describe_mark(const struct handle *handle, const hf_period *period, struct output *output)
{
    output_string(output, ",\"key\":", period->name);
    output_number(output, ",\"keep\":", keep_ms_of(handle, period));
}

void handle_describe_grant(const struct handle *handle, struct output *output)
{
    hf_period period;

    output_number(output, ",\"fence\":\"", hf_fence(handle->members[0]));
    output_json(output, "\"");
    describe_stamps(handle, output);
    if (hf_once_period(handle->members[0], &period) != HF_OK)
        return;
    output_string(output, ",\"period\":", period.label);
    describe_mark(handle, &period, output);
}

/* A database keeps its mark for the period's length and a day after the work, even if the period was over by then. */
static bool database_must_have_mark(const hf_period *period, int64_t done_ms)
{
    int64_t sure_until_ms = done_ms + (period->end_ms - period->start_ms) + DAY_MS / 2;

    return period->end_ms > 0 && MAX(period->end_ms, sure_until_ms) > host_wall_ms();
}

void handle_describe_result(const struct handle *handle, int64_t done_ms, struct output *output)
{
    unsigned char result[HF_RESULT_MAX];
    char          hex[2 * HF_RESULT_MAX + 1];
    int64_t       length = hf_result(handle->lock, result, sizeof(result));
    hf_period     period = period_of(handle);

    if (handle->is_cut) {
        length = sizeof(cut_result) - 1;
        memcpy(result, cut_result, (size_t)length);
    }
    hf__hex_write(hex, result, (size_t)MAX(length, 0));
    output_plain(output, ",\"result\":", hex);
    if (database_must_have_mark(&period, done_ms))
        describe_mark(handle, &period, output);
}
