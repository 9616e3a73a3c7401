/* SPDX-License-Identifier: MIT */
/* Arbitrary bytes as a zone file and as a rule in $TZ. The days of a zone that is accepted must follow each other. */
#include <string.h>

#include "faults/fuzz/file.h"
#include "faults/fuzz/fuzz.h"
#include "jobs/calendar/calendar.h"

#define DAY_MS INT64_C(86400000)

static void check_days(const char *zone)
{
    static const int64_t days[] = {0, 10957, 20541, 20751, 24855, 47482};
    hf__calendar        *calendar;
    int                  status = hf__calendar_new(&calendar, "day", zone, 0, NULL);

    for (size_t i = 0; status == HF_OK && i < sizeof days / sizeof days[0]; i++) {
        hf__period period = hf__calendar_period(calendar, days[i] * DAY_MS);
        NEED(period.start_ms <= days[i] * DAY_MS && days[i] * DAY_MS < period.end_ms);
        NEED(period.end_ms < period.next_end_ms && strlen(period.label) == strlen("2026-03-29"));
    }
    hf__calendar_free(calendar);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *rule = fuzz_text(data, size);

    check_days(fuzz_file(data, size));
    if (strchr(rule, ',') != NULL && rule[0] != '/' && strstr(rule, "..") == NULL) /* or it might name a file */
        check_days(rule);
    free(rule);
    return 0;
}
