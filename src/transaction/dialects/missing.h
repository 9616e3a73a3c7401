/* SPDX-License-Identifier: MIT */
/* Remembers for up to a minute which routines a database on MySQL lacks, or does not grant. */
#ifndef HF_TRANSACTION_MISSING_H
#define HF_TRANSACTION_MISSING_H

#include "transaction/session/session.h"

typedef enum hf__routine { HF_ROUTINE_BEGIN, HF_ROUTINE_BEGIN_V2, HF_ROUTINE_ENTER, HF_ROUTINES } hf__routine;

/* Stands for the session's database in the current minute. It is 0 if the adapter cannot name that. */
size_t hf__missing_fingerprint(const hf__session *session);

bool hf__missing_is_noted(hf__routine routine, size_t fingerprint);
void hf__missing_note(hf__routine routine, size_t fingerprint);
void hf__missing_forget_all(void);

#endif
