/* SPDX-License-Identifier: MIT */
/* The steps that follow the reply to an attempt. They are like those of claim_steps.h. */
#ifndef HF_CORE_ATTEMPT_REPLY_H
#define HF_CORE_ATTEMPT_REPLY_H

#include "core/machines/claim_steps.h"

[[nodiscard]] enum hf__next hf__claim_on_attempt_reply(hf__acquire *a, int64_t now_us);

/* Repeats a granted attempt, now with the whole lease, and counts its try. */
[[nodiscard]] enum hf__next hf__claim_send_final_attempt(hf__acquire *a, int64_t now_us);

/* `period` is as for hf__mark_report(). */
[[nodiscard]] enum hf__next hf__claim_on_marked(hf__acquire *a, const char *period, int64_t now_us);

#endif
