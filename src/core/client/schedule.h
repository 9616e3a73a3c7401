/* SPDX-License-Identifier: MIT */
/* The renewer's schedule: when each grant is renewed and when it expires. All functions run under the mutex. */
#ifndef HF_CORE_SCHEDULE_H
#define HF_CORE_SCHEDULE_H

#include <holdfast.h>

struct hf__held_grant;
struct hf__renewer;

/* Makes the renewer step at at_us at the latest. */
void hf__schedule_step(struct hf__renewer *renewer, int64_t at_us);

/* These reserve timers for one more grant, so that setting them cannot fail. They return false if out of memory. */
bool hf__schedule_reserve_renewal(hf_client *client);
bool hf__schedule_reserve_retry(hf_client *client);

/* Schedules the grant's next renewal for at_us, and its loss for its deadline. */
void hf__schedule_set(struct hf__held_grant *held, int64_t at_us);
void hf__schedule_remove(struct hf__held_grant *held);

/* Returns the earliest local deadline of all grants, or HF_NEVER_US. No request of the renewer may last longer. */
int64_t hf__schedule_first_deadline(const struct hf__renewer *renewer);

#endif
