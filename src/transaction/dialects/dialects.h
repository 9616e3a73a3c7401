/* SPDX-License-Identifier: MIT */
/* Finds the dialect that an adapter names. */
#ifndef HF_TRANSACTION_DIALECTS_H
#define HF_TRANSACTION_DIALECTS_H

#include "transaction/dialects/scope.h"

/* Returns HF_OK or HF_EINVALID. */
[[nodiscard]] int hf__scope_dialect_of(hf__session *session, const hf__scope_dialect **dialect);

#endif
