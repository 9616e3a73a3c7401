/* SPDX-License-Identifier: MIT */
/* See findings.h. */
#include "stores/shared/findings.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/time/clock.h"

#define SLOW_ROUND_TRIP_US INT64_C(100000)

hf__findings hf__findings_of(const hf_request *check)
{
    return (hf__findings){.each = check->check.finding, .arg = check->check.arg};
}

void hf__report(hf__findings *findings, int severity, const char *topic, const char *format, ...)
{
    hf_finding finding = {.severity = severity};
    va_list    args;
    int        used = 0;

    if (findings->stopped || (findings->brief && severity == HF_FINE))
        return;
    snprintf(finding.topic, sizeof finding.topic, "%s", topic);
    if (findings->label != NULL)
        used = snprintf(finding.text, sizeof finding.text, "%.80s: ", findings->label);
    va_start(args, format);
    vsnprintf(finding.text + used, sizeof finding.text - (size_t)used, format, args);
    va_end(args);
    findings->stopped = !findings->each(&finding, findings->arg);
}

void hf__clock_probes_add(hf__clock_probes *probes, int64_t sent_us, int64_t server_us)
{
    int64_t took_us = hf__now_us() - sent_us;

    if (probes->count++ == 0 || took_us < probes->best_us) {
        probes->best_us = took_us;
        probes->ahead_us = server_us - (hf__wall_us() - took_us / 2);
    }
    if (took_us > probes->worst_us)
        probes->worst_us = took_us;
}

void hf__report_round_trip(hf__findings *findings, const hf__clock_probes *probes)
{
    bool slow = probes->best_us > SLOW_ROUND_TRIP_US;

    hf__report(findings, slow ? HF_NOTABLE : HF_FINE, "round trip", "%.2f ms, at worst %.2f ms of %d%s",
               (double)probes->best_us / 1e3, (double)probes->worst_us / 1e3, probes->count,
               slow ? ": each acquire and each release takes one; choose leases much longer than that" : "");
}

void hf__report_clock(hf__findings *findings, const hf__clock_probes *probes, const char *risk)
{
    int64_t apart_us = probes->ahead_us < 0 ? -probes->ahead_us : probes->ahead_us;
    bool    notable = risk != NULL && apart_us > HF__CLOCKS_APART_US;

    hf__report(findings, notable ? HF_NOTABLE : HF_FINE, "clock", "the server's clock is %.3f s %s this machine's: %s",
               (double)apart_us / 1e6, probes->ahead_us < 0 ? "behind" : "ahead of",
               notable ? risk : "leases use only the server's");
}
