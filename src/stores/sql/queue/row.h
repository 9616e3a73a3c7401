/* SPDX-License-Identifier: MIT */
/* The values of SQL arguments and columns, and the decoding of a claim's row. */
#ifndef HF_STORES_SQL_ROW_H
#define HF_STORES_SQL_ROW_H

#include <string.h>

#include "stores/sql/queue/queue.h"

typedef struct hf__sql_value {
    enum { HF__SQL_NUMBER, HF__SQL_BYTES, HF__SQL_TEXT } type;
    int64_t     number;
    const void *bytes;
    size_t      len;
} hf__sql_value;

#define HF__NUMBER(n) ((hf__sql_value){.type = HF__SQL_NUMBER, .number = (n)})
#define HF__BYTES(p, len) ((hf__sql_value){HF__SQL_BYTES, 0, (p), (len)})
#define HF__TEXT(text) ((hf__sql_value){HF__SQL_TEXT, 0, (text), strlen(text)})

/* Receives one row, which is valid during the call. Returning false ends the statement without an error. */
typedef bool hf__sql_row_fn(void *arg, const hf__sql_value *columns, int count);

/* Returns the number with which a column's text begins, or 0. The text needs no NUL. */
int64_t hf__sql_number_of(const char *text, size_t len);

/* Reads the first column of the first row into an int64_t. */
bool hf__sql_number_row(void *number, const hf__sql_value *columns, int count);

/* Whether the claim was released and is only being kept. A late attempt must not revive it. False for NULL. */
bool hf__sql_was_released(const hf__place *place);

/* The client of a detached claim, in hex. Clients that know no tokens see a foreign holder with a lease. */
#define HF__SQL_DETACHED_HEX "ffffffffffffffffffffffffffffffff"
bool hf__sql_is_detached(const hf__place *place);

/* The place of this claim if it is granted and was not released, or NULL. */
hf__place *hf__sql_find_grant(const hf__queue *queue, const hf_id *id);

/* Reads a column of a fixed size. A value of another size is truncated or padded with zeros. */
void hf__sql_bytes_read(void *to, size_t size, const hf__sql_value *column);

/* Reads a time or a ticket. Rows are untrusted, so the value is clamped to between 0 and about 9,000 years. No sum,
 * difference or mark can then overflow. */
#define HF__SQL_TIME_MAX_US (INT64_MAX / 32)
int64_t hf__sql_time_read(const hf__sql_value *column);

/* Reads the column group `place`: ticket id kind mode capacity weight expires client device inode. */
#define HF__SQL_PLACE_COLUMNS 10
void hf__sql_place_read(hf__place *place, const hf__sql_value *columns);

/* Reads the column group `holder`: host program note pid since_ms. */
#define HF__SQL_HOLDER_COLUMNS 5
void hf__sql_holder_read(hf_holder *holder, const hf__sql_value *columns);

#endif
