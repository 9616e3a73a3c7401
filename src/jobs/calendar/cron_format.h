/* SPDX-License-Identifier: MIT */
/* Writes a cron expression for display. A store keeps only its meaning, so the spelling may differ from the user's. */
#ifndef HF_BASE_CRON_FORMAT_H
#define HF_BASE_CRON_FORMAT_H

#include "jobs/calendar/cron.h"

/* A text that does not fit ends with "...". The size is at least 4. */
void hf__cron_format(const hf__cron *cron, char *text, size_t size);

#endif
