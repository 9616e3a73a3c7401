/* SPDX-License-Identifier: MIT */
/* See series.h. */
#include "core/drivers/series.h"

#include <stddef.h>

#include "core/client/call.h"

bool hf__series_run(hf__series *s, hf_request *request)
{
    if (s->status == HF_OK)
        s->status = hf__call_admin(s->client, request, &s->err);
    return s->status == HF_OK;
}

int hf__series_end(const hf__series *s, hf_error *err)
{
    if (s->status != HF_OK && err != NULL)
        *err = s->err;
    return s->status;
}

void hf__series_ignore_refusal(hf__series *s)
{
    if (s->status == HF_EREFUSED && !hf_error_is_temporary(&s->err))
        s->status = HF_OK;
}

static bool copy_mark(const hf_mark *mark, void *copy)
{
    *(hf_mark *)copy = *mark;
    return false;
}

hf_mark hf__series_mark(hf__series *s, const char *name)
{
    hf_mark mark = {0};

    hf__series_run(
        s, &(hf_request){.verb = HF_VERB_LIST_MARKS, .name = name, .list.each_mark = copy_mark, .list.arg = &mark});
    return mark;
}

static bool copy_holder(const hf_entry *entry, void *copy)
{
    if (entry->held)
        *(hf_entry *)copy = *entry;
    return !entry->held;
}

hf_entry hf__series_holder(hf__series *s, const char *name)
{
    hf_entry holder = {0};

    hf__series_run(s, &(hf_request){.verb = HF_VERB_LIST, .name = name, .list.each = copy_holder, .list.arg = &holder});
    return holder;
}
