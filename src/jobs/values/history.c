/* SPDX-License-Identifier: MIT */
/* Clients of all versions must agree on these names and notes. */
#include "jobs/values/history.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

const char *hf__history_name(char name[HF_NAME_MAX + 1], const char *job, bool other, int64_t number)
{
    snprintf(name, HF_NAME_MAX + 1, HF_HISTORY_PREFIX "%02d:%.*s",
             (int)(number % HF_HISTORY_RING) + (other ? HF_HISTORY_RING : 0), HF_JOB_NAME_MAX, job);
    return name;
}

void hf__history_format(char note[HF_JOB_NOTE_SIZE], const hf__history_entry *entry)
{
    const hf_run *run = &entry->run;

    snprintf(note, HF_JOB_NOTE_SIZE, "%" PRId64 " %s %s %" PRId64 " %" PRId64 " %d %d %d %d", entry->number,
             entry->every, run->period, run->start_ms, run->took_ms, run->state, run->exit_code, run->signal_number,
             entry->tries);
    if (run->max_hold_ms > 0)
        hf__job_note_add_duration(note, run->max_hold_ms);
}

bool hf__history_parse(hf__history_entry *entry, const hf_holder *writer)
{
    hf_run *run = &entry->run;

    *entry = (hf__history_entry){.run.pid = writer->pid};
    memcpy(run->host, writer->host, sizeof run->host);
    /* NOLINTNEXTLINE(cert-err34-c): the widths rule out an overflow */
    return sscanf(writer->note,
                  "%15" SCNd64 " %15[0-9a-z] %31[0-9QTWZ:.-] %15" SCNd64 " %15" SCNd64 " %1d %3d %3d %4d %15" SCNd64,
                  &entry->number, entry->every, run->period, &run->start_ms, &run->took_ms, &run->state,
                  &run->exit_code, &run->signal_number, &entry->tries, &run->max_hold_ms) >= 9 &&
           run->state <= HF_RUN_DIED;
}
