/* SPDX-License-Identifier: MIT */
/* The steps of an acquire that concern one claim: its queues, its attempts, and its grant or its undoing. acquire.c and
 * an extension call them under the mutex. */
#ifndef HF_CORE_CLAIM_STEPS_H
#define HF_CORE_CLAIM_STEPS_H

#include "core/client/acquire_state.h"

/* What a step asks of the driver. */
enum hf__next : uint8_t {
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
bool    hf__claim_lease_is_short(const hf__acquire *a);

/* Returns HF_CANCELLED or HF_ECLOSED if the acquire must end before its time, and otherwise HF_OK. A step asks once,
 * because a stop changes without the mutex. */
[[nodiscard]] int hf__claim_interruption(const hf__acquire *a);

/* The claim may have moved up in the store's queue, so it no longer counts as far back. */
void hf__claim_forget_place(hf__acquire *a);

/* These make the acquire ready for another claim. The second first takes the reply to an undo. */
void hf__claim_drop(hf__acquire *a);
void hf__claim_end_undo(hf__acquire *a, int64_t now_us);

typedef enum hf__next hf__claim_step(hf__acquire *a, int64_t now_us);

/* Takes over a new claim, which is NULL if memory ran out. Joins the local queue, or prepares an attempt. */
[[nodiscard]] enum hf__next hf__claim_begin(hf__acquire *a, hf__held_grant *claim, int64_t now_us);

[[nodiscard]] enum hf__next hf__claim_send_attempt(hf__acquire *a, int64_t now_us);
[[nodiscard]] enum hf__next hf__claim_send_undo(hf__acquire *a, int64_t now_us);

/* Ends the acquire with a->status. First releases the claim if the store may have it, and then its partner. */
[[nodiscard]] enum hf__next hf__claim_give_up(hf__acquire *a, int64_t now_us);

/* Gives up with the status from hf__claim_interruption(). If that is HF_OK, the status of the last reply stays. */
[[nodiscard]] enum hf__next hf__claim_end_wait(hf__acquire *a, int interruption, int64_t now_us);

/* Records the grant, and goes on with `then`. If the grant has already expired, it repeats the attempt instead. */
[[nodiscard]] enum hf__next hf__claim_activate(hf__acquire *a, const hf_verdict *verdict, hf__claim_step *then,
                                               int64_t now_us);

[[nodiscard]] enum hf__next hf__claim_succeed(hf__acquire *a, int64_t now_us);
[[nodiscard]] enum hf__next hf__claim_out_of_memory(hf__acquire *a, int64_t now_us);
[[nodiscard]] enum hf__next hf__claim_out_of_time(hf__acquire *a, int64_t now_us);
[[nodiscard]] enum hf__next hf__claim_on_closed(hf__acquire *a, int64_t now_us);
[[nodiscard]] enum hf__next hf__claim_on_refused(hf__acquire *a, int64_t now_us);
[[nodiscard]] enum hf__next hf__claim_on_failed(hf__acquire *a, int64_t now_us);

/* The first step of an acquire, and the step after a sleep. */
[[nodiscard]] enum hf__next hf__claim_enter(hf__acquire *a, int64_t now_us);
[[nodiscard]] enum hf__next hf__claim_resume(hf__acquire *a, int64_t now_us);

#endif
