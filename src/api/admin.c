/* SPDX-License-Identifier: MIT */
/* Administration: the listings, hf_break() and hf_check(). */
#include "api/admin.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "api/forget.h"
#include "base/error.h"
#include "base/id.h"
#include "base/name.h"
#include "base/options.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/client/scan.h"
#include "jobs/admin/periods.h"

int hf__target_check(const hf_client *client, const char *name, hf_error *err)
{
    int status = hf__client_check_fork(client, err);

    return status == HF_OK && name != NULL ? hf__name_check(name, strlen(name), err) : status;
}

static int run_listing(hf__scan *scan, const char *name, hf_error *err)
{
    int status = hf__target_check(scan->client, name, err);

    return status == HF_OK ? hf__scan_run(scan, name, err) : status;
}

int hf_list(hf_client *client, const char *name, hf_entry_fn *each, void *arg, hf_error *err)
{
    if (client == NULL || each == NULL)
        return hf__fail(err, HF_EINVALID, "hf_list needs a client and a function to call");
    return run_listing(&(hf__scan){.client = client, .each = each, .arg = arg}, name, err);
}

int hf_list_marks(hf_client *client, const char *name, hf_mark_fn *each, void *arg, hf_error *err)
{
    if (client == NULL || each == NULL)
        return hf__fail(err, HF_EINVALID, "hf_list_marks needs a client and a function to call");
    return run_listing(&(hf__scan){.client = client, .each_mark = each, .arg = arg}, name, err);
}

static int run_scan(hf__scan *scan, const hf_scan_options *given, hf_error *err)
{
    hf_scan_options options;
    int             status = hf__options_copy(&options, sizeof options, given, "hf_scan_options", err);

    if (status != HF_OK)
        return status;
    if (options.name != NULL && options.prefix != NULL)
        return hf__fail(err, HF_EINVALID, "hf_scan_options has both a name and a prefix; give one of them");
    if (options.prefix != NULL && strlen(options.prefix) > HF_NAME_MAX)
        return hf__fail(err, HF_EINVALID, "a prefix has at most %d bytes", HF_NAME_MAX);
    scan->prefix = options.prefix;
    scan->progress = options.progress;
    status = run_listing(scan, options.name, err);
    if (status != HF_OK || options.name == NULL || scan->stopped)
        return status;
    return hf__job_scan_periods(scan, options.name, err);
}

int hf_scan(hf_client *client, const hf_scan_options *options, hf_entry_fn *each, void *arg, hf_error *err)
{
    if (client == NULL || each == NULL)
        return hf__fail(err, HF_EINVALID, "hf_scan needs a client and a function to call");
    return run_scan(&(hf__scan){.client = client, .each = each, .arg = arg}, options, err);
}

int hf_scan_marks(hf_client *client, const hf_scan_options *options, hf_mark_fn *each, void *arg, hf_error *err)
{
    if (client == NULL || each == NULL)
        return hf__fail(err, HF_EINVALID, "hf_scan_marks needs a client and a function to call");
    return run_scan(&(hf__scan){.client = client, .each_mark = each, .arg = arg}, options, err);
}

/* Returns false unless the name is a job's plus HF_JOB_INFIX. */
static bool read_job(char job[HF_JOB_NAME_MAX + 1], const char *name)
{
    size_t len = strlen(name), infix_len = strlen(HF_JOB_INFIX);

    if (len <= infix_len || len - infix_len > HF_JOB_NAME_MAX || strcmp(name + len - infix_len, HF_JOB_INFIX) != 0)
        return false;
    snprintf(job, HF_JOB_NAME_MAX + 1, "%.*s", (int)(len - infix_len), name);
    return true;
}

int hf_break(hf_client *client, const char *name, const char *claim, int64_t *removed, hf_error *err)
{
    char  job[HF_JOB_NAME_MAX + 1];
    hf_id id;
    int   status;

    if (removed != NULL)
        *removed = 0;
    if (client == NULL || name == NULL)
        return hf__fail(err, HF_EINVALID, "hf_break needs a client and a name");
    if ((status = hf__target_check(client, name, err)) != HF_OK)
        return status;
    if (claim != NULL && !hf__id_parse(&id, claim))
        return hf__fail(err, HF_EINVALID, "a claim's id is 32 hexadecimal digits, as hf_list shows it");
    if (claim == NULL && read_job(job, name))
        return hf__forget_job(client, job, removed, err);
    return hf__job_break(client, name, claim, removed, err);
}

/* Returns false to stop. */
static bool check_url(const hf_client *client, hf_finding_fn *each, void *arg)
{
    for (size_t i = 0; i < client->url_review.count; i++)
        if (!each(&client->url_review.findings[i], arg))
            return false;
    return true;
}

typedef struct findings_reader {
    hf_finding_fn *each;
    void          *arg;
} findings_reader;

/* A finding may quote a part of the URL. */
static bool deliver_redacted(const hf_finding *finding, void *arg)
{
    const findings_reader *reader = arg;
    hf_finding             shown = *finding;

    shown.text[sizeof shown.text - 1] = '\0';
    hf_redact(shown.text, sizeof shown.text);
    return reader->each(&shown, reader->arg);
}

int hf_check(hf_client *client, hf_finding_fn *each, void *arg, hf_error *err)
{
    findings_reader reader = {each, arg};
    hf_request      request = {.verb = HF_VERB_CHECK, .check.finding = deliver_redacted, .check.arg = &reader};
    int             status;

    if (client == NULL || each == NULL)
        return hf__fail(err, HF_EINVALID, "hf_check needs a client and a function to call");
    if ((status = hf__client_check_fork(client, err)) != HF_OK)
        return status;
    return check_url(client, deliver_redacted, &reader) ? hf__call_admin(client, &request, err) : HF_OK;
}
