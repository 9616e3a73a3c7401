/* SPDX-License-Identifier: MIT */
/* Cron expressions as text, in the dialects of Debian, Kubernetes and Spring. See docs/reference/cron.md. */
#ifndef HF_BASE_CRON_TEXT_H
#define HF_BASE_CRON_TEXT_H

#include "jobs/calendar/cron.h"

/* Whether a text is meant as an expression, even a faulty one, and not as a length of time. */
bool hf__cron_is_meant(const char *text);

/* Takes five or six fields, or a word such as "@daily". Returns HF_OK or HF_EINVALID. */
int hf__cron_parse(hf__cron *cron, const char *text, hf_error *err);

/* Returns HF_EINVALID if the expression has no more times in this zone. */
[[nodiscard]] int hf__cron_check_zone(const hf__cron *cron, const hf__zone *zone, hf_error *err);

#endif
