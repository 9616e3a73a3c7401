/* SPDX-License-Identifier: MIT */
/* Steps that the tests of marks and tokens share among the SQL stores. They fail the test on an error. */
#ifndef HF_TESTS_STORES_SQL_ONCE_HELPERS_H
#define HF_TESTS_STORES_SQL_ONCE_HELPERS_H

#include "lib/apitest.h"

/* The first completes a free name with the largest result, which has every byte value. The second expects it. */
void complete_name(hf_client *client, const char *name, const hf_once_options *options);
void expect_done(hf_client *client, const char *name, const hf_once_options *options);

int count_marks(hf_client *client);

/* Acquires a mutex and detaches it; releases the grant of a token. */
void detach_name(hf_client *client, const char *name, int64_t lease_ms, char token[HF_TOKEN_SIZE]);
void release_token(hf_client *client, const char *token);

/* The SQL that creates the first release's tables for this scheme. Uses a static buffer. */
const char *released_schema(const char *scheme);

#endif
