/* SPDX-License-Identifier: MIT */
/* The table of a job's last runs, and of the periods that it has missed between them. */
#ifndef CLI_HISTORY_H
#define CLI_HISTORY_H

#include "common/schedule.h"
#include "common/table.h"

struct history {
    bool         json;
    struct table runs;
    struct table missed; /* JSON has a list of its own for them; in text they are rows of `runs` */
};

void history_begin(struct history *history, bool json);
void history_end(struct history *history);

/* Adds the rows, the newest first. If the schedule has entries, only a period with one of the job's scheduled times can
 * be missed. Returns HF_OK or a failure. */
[[nodiscard]] int history_read(struct history *history, hf_client *client, const char *job,
                               const struct schedule *schedule, hf_error *err);

/* Returns text such as "failed, exit code 3", or NULL if out of memory. The caller frees it. */
char *history_outcome(const hf_run *run);

#endif
