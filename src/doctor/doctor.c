/* SPDX-License-Identifier: MIT */
/* hf_check_guards(): finds the doctor for a URL. The build lists in HF_DOCTORS those that it includes. */
#include <string.h>

#include <holdfast/guard.h>

#include "base/error.h"
#include "base/url/url.h"
#include "base/url/url_paste.h"
#include "doctor/shared/exam.h"
#include "doctor/shared/grant.h"

#define TIMEOUT_MS 30000 /* some checks read a whole table */
#define TIMEOUT_MAX_MS 600000

static const hf__doctor *const doctors[] = {HF_DOCTORS NULL};

static const hf__doctor *find(const char *scheme)
{
    const hf__doctor *const *each = doctors;
    const char              *dialect = strcmp(scheme, "postgres") == 0 ? "postgresql" : scheme;

    while (*each != NULL && strcmp((*each)->dialect, dialect) != 0)
        each++;
    return *each;
}

static bool is_known(const char *scheme)
{
    return find(scheme) != NULL;
}

static int examine(hf__exam *exam, hf_url *url)
{
    const hf__doctor *doctor = find(url->scheme);

    if (doctor == NULL && hf_guard_schema(url->scheme, 0) != NULL)
        return hf__fail(&exam->err, HF_EUNSUPPORTED, "this build of Holdfast has no driver for %s:", url->scheme);
    if (doctor == NULL)
        return hf__fail(&exam->err, HF_EINVALID, "the URL of a database begins with postgresql:, mysql: or sqlite:");
    if (hf__url_has_stray_password(url)) /* the server's message would quote it */
        return hf__fail(&exam->err, HF_EINVALID,
                        "the URL has a password inside another part; write scheme://user:password@host/name?a=1&b=2");
    /* The same URL may also name the lock store, to which alone these options apply. */
    hf__url_remove_param(url, "epoch");
    hf__url_remove_param(url, "server-timeout");
    exam->dialect = doctor->dialect;
    doctor->examine(exam, url);
    return exam->status;
}

static int examine_url(hf__exam *exam, const char *url, hf_error *err)
{
    hf_url parsed;
    int    status = hf__url_parse_pasted(&parsed, url, is_known, err);

    if (status != HF_OK)
        return status;
    status = examine(exam, &parsed);
    hf__url_finish(&parsed);
    if (status != HF_OK && err != NULL)
        *err = exam->err;
    return status;
}

int hf_check_with_grant(hf_client *client, const char *url, int64_t timeout_ms, hf_finding_fn *each, void *arg,
                        hf_error *err)
{
    hf__exam exam = {.timeout_ms = timeout_ms != 0 ? timeout_ms : TIMEOUT_MS,
                     .findings = {.each = each, .arg = arg},
                     .store = client};

    if ((url == NULL && client == NULL) || each == NULL || timeout_ms < 0 || timeout_ms > TIMEOUT_MAX_MS)
        return hf__fail(err, HF_EINVALID, "pass a URL, a timeout from 0 to %d ms, and a function", TIMEOUT_MAX_MS);
    if (url != NULL)
        return examine_url(&exam, url, err);
    hf__try_store(&exam);
    return HF_OK;
}

int hf_check_guards(const char *url, int64_t timeout_ms, hf_finding_fn *each, void *arg, hf_error *err)
{
    return hf_check_with_grant(NULL, url, timeout_ms, each, arg, err);
}
