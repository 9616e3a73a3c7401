/* SPDX-License-Identifier: MIT */
/* The connections on which a call of this process has a transaction. SQLite lets threads share a connection. */
#ifndef HF_TRANSACTION_OCCUPANCY_H
#define HF_TRANSACTION_OCCUPANCY_H

typedef _Atomic(const void *) hf__occupancy;

/* Returns NULL if another call occupies the connection. Two calls that arrive together may both get NULL. */
hf__occupancy *hf__occupancy_begin(const void *connection);

void hf__occupancy_end(hf__occupancy *occupancy);

#endif
