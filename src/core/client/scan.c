/* SPDX-License-Identifier: MIT */
/* See scan.h. */
#include "core/client/scan.h"

#include <stddef.h>
#include <string.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"

static bool report_entry(const hf_entry *entry, void *arg)
{
    hf__scan *scan = arg;
    hf_entry  copy = *entry;

    if (!hf__name_has_prefix(entry->name, entry->name_len, scan->prefix))
        return true;
    copy.fence = hf__fence_in_epoch(copy.fence, scan->client->epoch);
    scan->stopped = !scan->each(&copy, scan->arg);
    return !scan->stopped;
}

static bool report_mark(const hf_mark *mark, void *arg)
{
    hf__scan *scan = arg;
    hf_mark   copy = *mark;

    if (!hf__name_has_prefix(mark->name, mark->name_len, scan->prefix))
        return true;
    copy.fence = hf__fence_in_epoch(copy.fence, scan->client->epoch);
    if (!mark->done && !scan->with_bounds)
        copy.result_len = 0;
    if (memmem(mark->name, mark->name_len, HF_PERIOD_INFIX, strlen(HF_PERIOD_INFIX)) != NULL)
        copy.fence = 0; /* the work had the fence of the job's own name */
    scan->stopped = !scan->each_mark(&copy, scan->arg);
    return !scan->stopped;
}

/* hf_close() waits for this call, so it must not wait for more than one page. */
static int64_t next_page(void *arg, int64_t examined)
{
    hf__scan *scan = arg;

    scan->examined += examined;
    if (scan->progress != NULL && !scan->progress(scan->examined, scan->arg))
        scan->stopped = true;
    hf__client_lock(scan->client);
    scan->closed = scan->client->closed;
    hf__client_unlock(scan->client);
    return scan->stopped || scan->closed ? 0 : hf__after_ms(hf__now_us(), scan->client->server_timeout_ms);
}

int hf__scan_run(hf__scan *scan, const char *name, hf_error *err)
{
    hf_request request = {.verb = scan->each != NULL ? HF_VERB_LIST : HF_VERB_LIST_MARKS,
                          .name = name,
                          .list.each = report_entry,
                          .list.each_mark = report_mark,
                          .list.arg = scan,
                          .list.prefix = scan->prefix,
                          .list.next_page = name == NULL ? next_page : NULL};
    int        status = hf__call_admin(scan->client, &request, err);

    return status == HF_OK && scan->closed ? hf__fail(err, HF_ECLOSED, "the client was closed") : status;
}
