/* SPDX-License-Identifier: MIT */
/* What the worker and the tests need from a database driver. Each program links one of the files driver_*.c. */
#ifndef HF_TESTS_TRANSACTIONS_DRIVER_H
#define HF_TESTS_TRANSACTIONS_DRIVER_H

#include <holdfast/adapter.h>

extern const char *const driver_placeholders[2];

/* Exits if it fails. `charset` may be NULL. */
hf_db driver_connect(const char *url, const char *charset);
void  driver_close(hf_db db);

/* Sends a statement without Holdfast. Returns NULL, or the error's message until the next call. */
const char *driver_send(hf_db db, const char *sql);

/* Sends a query, and leaves its rows unread. */
void driver_leave_unread(hf_db db);

#endif
