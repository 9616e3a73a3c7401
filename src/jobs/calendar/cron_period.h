/* SPDX-License-Identifier: MIT */
/*
 * The periods of a cron expression. Each lasts from one scheduled time to the next. Its label is that time in UTC, and
 * has nothing else of the schedule, so all schedules that fire at one instant agree on it.
 */
#ifndef HF_BASE_CRON_PERIOD_H
#define HF_BASE_CRON_PERIOD_H

#include "jobs/calendar/period.h"

/* Returns the period that contains an instant. Periods begin lead_s before their scheduled times. */
hf__period hf__cron_period(const hf__cron *cron, const hf__zone *zone, int lead_s, int64_t utc_ms);

/* Makes a period from the two fields of it that a store keeps. Returns false if they are damaged. */
bool hf__cron_period_restore(hf__period *period, const char *code, int64_t scheduled_ms);

/* Implements hf__calendar_extend(). The guess of a zone matters only if the code has a rough one. */
bool hf__cron_period_extend(hf__period *period, const hf__period *known, const hf__zone *guess, int64_t utc_ms);

/* Returns the scheduled time of a period's own label. */
int64_t hf__cron_label_ms(const char *label);

/* Reads a label, or another time of ISO 8601. One without an offset is on the zone's clock. Returns that instant, or 0
 * unless the text names exactly one scheduled time. */
int64_t hf__cron_parse_label(const hf__cron *cron, const hf__zone *zone, const char *label);

#endif
