/* SPDX-License-Identifier: MIT */
/* The steps of an acquire that concern one claim: its queues, its attempts, and its grant or its undoing. acquire.c and
 * job_steps.c call them under the mutex. */
#ifndef HF_CORE_CLAIM_STEPS_H
#define HF_CORE_CLAIM_STEPS_H

#include "core/client/acquire_state.h"

enum hf__acquire_next {
    HF__NEXT_SEND,  /* begin acquire->request, then call hf__acquire_on_reply() */
    HF__NEXT_SLEEP, /* sleep until acquire->wake_us or wake(), then call hf__acquire_on_wake() */
    HF__NEXT_DONE,  /* acquire->status is final */
};

/* Whether the bounds cancel their acquire. */
bool hf__bounds_cancel(const hf__bounds *bounds);

bool    hf__claim_is_cancelled(const hf__acquire *a);
int64_t hf__claim_request_deadline(const hf__acquire *a, int64_t now_us);
void    hf__claim_copy_mark(hf_request *request, const hf_mark *mark, const unsigned char digest[HF_DIGEST_SIZE],
                            const void *result);
bool    hf__claim_holds_period(const hf__acquire *a);
bool    hf__claim_is_probing(const hf__acquire *a);
bool    hf__claim_is_interrupted(hf__acquire *a);
bool    hf__claim_lease_is_short(const hf__acquire *a);

/* Returns true if a job's wait must end, because it may have missed its period's mark. */
bool hf__claim_period_is_stale(hf__acquire *a, int64_t now_us);

/* Each step returns an enum hf__acquire_next. */
int hf__claim_send_attempt(hf__acquire *a, int64_t now_us);
int hf__claim_send_undo(hf__acquire *a, int64_t now_us);

/* Ends the acquire with a->status. First releases the claim if the store may have it, and then a job's period. */
int hf__claim_give_up(hf__acquire *a, int64_t now_us);

int hf__claim_out_of_time(hf__acquire *a, int64_t now_us);

/* For a job that has its period. */
int hf__claim_next_claim(hf__acquire *a, int64_t now_us);

int hf__claim_on_undo_reply(hf__acquire *a, int64_t now_us);
int hf__claim_activate(hf__acquire *a, const hf_verdict *verdict, int64_t now_us);
int hf__claim_on_closed(hf__acquire *a, int64_t now_us);
int hf__claim_on_refused(hf__acquire *a, int64_t now_us);
int hf__claim_on_failed(hf__acquire *a, int64_t now_us);
int hf__claim_enter(hf__acquire *a, int64_t now_us);
int hf__claim_resume(hf__acquire *a, int64_t now_us);

#endif
