/* SPDX-License-Identifier: MIT */
/* Runs the tests of internals.c. Returns the number of failures. */
#ifndef HF_TESTS_STORES_DATABASE_INTERNALS_H
#define HF_TESTS_STORES_DATABASE_INTERNALS_H

#include <holdfast/store.h>

int db_internals_run(const hf_store_ops *ops, const char *url);

#endif
