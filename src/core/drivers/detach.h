/* SPDX-License-Identifier: MIT */
/* Moving a grant out of a client as a token, and into a client again (contracts 19 and 20). */
#ifndef HF_CORE_DETACH_H
#define HF_CORE_DETACH_H

#include "core/values/token.h"

/* These run under the mutex, between hf__client_enter() and hf__client_leave(). They unlock it for one request. */

/* Implements hf_detach() for valid arguments. */
[[nodiscard]] int hf__detach(hf_lock *lock, int64_t lease_ms, char token[HF_TOKEN_SIZE], hf_error *err);

/* Gives the token's grant to a new handle that was made to match it. `grant` may be NULL. */
[[nodiscard]] int hf__attach(hf_lock *lock, const hf__token *token, hf_grant *grant, hf_error *err);

#endif
