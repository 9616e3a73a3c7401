/* SPDX-License-Identifier: MIT */
/* Arbitrary bytes as a schedule file. It either has jobs whose times follow each other, or gets a printable message. */
#include <ctype.h>

#include "common/schedule.h"
#include "common/text.h"
#include "faults/fuzz/fuzz.h"

#define AUTUMN_MS INT64_C(1792891800000) /* in the hour that Europe repeats in 2026 */

/* Such a zone could be any file of this machine. */
static bool may_have_path(const uint8_t *data, size_t size)
{
    for (size_t i = 1; i < size; i++)
        if (data[i] == '/' && data[i - 1] != '*' && !isalnum(data[i - 1]))
            return true;
    return false;
}

static void check_entry(const struct schedule_entry *entry, int lines)
{
    int64_t latest_ms = hf_timetable_latest(entry->timetable, AUTUMN_MS);

    NEED(entry->job[0] != '\0' && strlen(entry->job) <= HF_JOB_NAME_MAX);
    NEED(entry->within_ms > 0 && entry->line >= 1 && entry->line <= lines);
    NEED(latest_ms >= 0 && latest_ms <= AUTUMN_MS);
    NEED(hf_timetable_latest(entry->timetable, latest_ms) == latest_ms);
    NEED(latest_ms == 0 || hf_timetable_latest(entry->timetable, latest_ms - 1) < latest_ms);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct schedule schedule;
    hf_error        err;
    int             line;

    if (may_have_path(data, size))
        return 0;
    if (schedule_parse(&schedule, (const char *)data, size, &line, &err) == HF_OK) {
        NEED(schedule.count > 0);
        for (size_t i = 0; i < schedule.count; i++)
            check_entry(&schedule.entries[i], line);
    } else {
        NEED(err.status == HF_EINVALID && line >= 1 && (size_t)line <= size + 1);
        NEED(err.text[0] != '\0' && text_is_printable(err.text, strlen(err.text)));
    }
    schedule_finish(&schedule);
    return 0;
}
