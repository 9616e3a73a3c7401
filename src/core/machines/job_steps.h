/* SPDX-License-Identifier: MIT */
/* The steps that only a job's acquire has: the answers to its probes, its record, and the confirmation of its period.
 * They run under the mutex, and each returns an enum hf__acquire_next. */
#ifndef HF_CORE_JOB_STEPS_H
#define HF_CORE_JOB_STEPS_H

#include "core/client/acquire_state.h"

/* A job has its name. It checks its zone, writes its record if there is time, and then confirms its period. */
int hf__job_steps_continue(hf__acquire *a, int64_t now_us);

/* An account may lack access to a job's records. A record that is busy has no mark (contract 15), so only the probe of
 * a period waits. */
bool hf__job_steps_probe_has_answer(const hf__acquire *a);

int hf__job_steps_on_probe_answer(hf__acquire *a, int64_t now_us);

/* After a failed confirmation, the name's next attempt leads to another one. A record for which there was no time is
 * left to the renewer only after the confirmation, so that the two do not compete for a connection. */
int hf__job_steps_on_reply(hf__acquire *a, int64_t now_us);

#endif
