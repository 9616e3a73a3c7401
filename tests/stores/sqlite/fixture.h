/* SPDX-License-Identifier: MIT */
/* Folders, files and URLs for the tests of the embedded store. */
#ifndef HF_TESTS_STORES_SQLITE_FIXTURE_H
#define HF_TESTS_STORES_SQLITE_FIXTURE_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "stores/conformance/suite.h"

extern const hf_store_ops hf__sqlite_ops;

/* The test's working directory. Call this before the other functions. */
const char *fixture_folder(void);

/* A new folder below it, and a URL in a folder. Both use static buffers. */
const char *fresh_folder(void);
const char *url_in(const char *folder, const char *rest);

party *open_url(const char *url);
void   expect_refusal(const char *url, int status, const char *word);

mode_t mode_of(const char *folder, const char *file);
bool   exists(const char *folder, const char *file);
void   write_file(const char *folder, const char *file, const char *text);

/* Removes a database of an earlier run. */
void remove_database(const char *path);

/* Runs SQL on the folder's l.db, as another program would. */
void sql(const char *folder, const char *text);

#endif
