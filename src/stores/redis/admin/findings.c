/* SPDX-License-Identifier: MIT */
/* Reports the findings of a check to the caller. */
#include <stdarg.h>
#include <stdio.h>

#include "stores/redis/admin/check.h"
#include "stores/redis/connection/errors.h"

void hf__check_report(hf__check *check, int severity, const char *topic, const char *format, ...)
{
    const hf_request *request = check->admin->request;
    hf_finding        finding = {.severity = severity};
    va_list           args;
    int               used;

    if (check->stopped || (check->admin->brief && severity == HF_FINE))
        return;
    snprintf(finding.topic, sizeof finding.topic, "%s", topic);
    va_start(args, format);
    used =
        check->admin->label != NULL ? snprintf(finding.text, sizeof finding.text, "%.80s: ", check->admin->label) : 0;
    vsnprintf(finding.text + used, sizeof finding.text - (size_t)used, format, args);
    va_end(args);
    check->stopped = !request->finding(&finding, request->each_arg);
    if (check->stopped && check->admin->stopped != NULL)
        *check->admin->stopped = true;
}

void hf__check_refused(hf__check *check, int severity, const char *topic, const redisReply *reply)
{
    hf_error err;

    if (reply->type == REDIS_REPLY_ERROR)
        hf__reply_error(check->admin->node->mux, reply, &err);
    else
        hf__reply_unexpected(check->admin->node->mux, &err);
    hf__check_report(check, severity, topic, "%.299s", err.text);
}
