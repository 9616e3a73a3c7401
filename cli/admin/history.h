/* SPDX-License-Identifier: MIT */
/* The table of a job's last runs. */
#ifndef CLI_HISTORY_H
#define CLI_HISTORY_H

#include <holdfast.h>

#include "common/table.h"

void history_begin(struct table *table, bool json);

/* Adds the runs, the newest first. Returns HF_OK or a failure. */
int history_read(struct table *table, bool json, hf_client *client, const char *job, hf_error *err);

#endif
