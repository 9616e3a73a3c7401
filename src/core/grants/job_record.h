/* SPDX-License-Identifier: MIT */
/*
 * A record is a mark that is never done. Each counted grant replaces its note atomically (contract 16), so an attempt
 * and a release write it. Only listings and hf_break() read records, so a failure to write one fails no call.
 * Nor may it use up a call's time: the renewer repeats a failed write, and with `later` makes the first one too.
 *
 * Both functions run under the mutex. They return the record's claim if the caller must send *request and then call
 * hf__job_record_on_reply(), and otherwise NULL.
 */
#ifndef HF_CORE_JOB_RECORD_H
#define HF_CORE_JOB_RECORD_H

#include "base/time/calendar.h"
#include "core/grants/held_grant.h"

hf__held_grant *hf__job_record_begin(hf_lock *lock, const char *prefix, const hf__period *period, hf_request *request,
                                     int64_t deadline_us, bool later);
hf__held_grant *hf__job_record_on_reply(hf__held_grant *record, hf_request *request);

#endif
