/* SPDX-License-Identifier: MIT */
/* The rows or the error of one statement, as an adapter has reported them. */
#ifndef HF_TRANSACTION_REPLY_H
#define HF_TRANSACTION_REPLY_H

#include <holdfast/adapter.h>

#include "base/buffer.h"
#include "transaction/session/errors.h"

/* Starts zeroed. */
struct hf_reply {
    hf__buffer    texts;  /* of all values, each with a NUL */
    hf__buffer    values; /* an array that says where each value is in `texts` */
    hf__buffer    rows;   /* an array with the index of each row's first value */
    size_t        changed;
    bool          failed;
    hf__sql_error error;
};

/* Leaves the reply empty, and ready for another statement. */
void hf__tx_reply_clear(hf_reply *reply);

size_t hf__tx_reply_rows(const hf_reply *reply);

/* Returns false if there is no such value. *text is NULL for SQL's NULL. */
bool hf__tx_reply_find(const hf_reply *reply, size_t row, size_t column, const char **text, size_t *len);

/* Returns the first value, or "" if there is none. */
const char *hf__tx_reply_first(const hf_reply *reply);

#endif
