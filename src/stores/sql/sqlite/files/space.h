/* SPDX-License-Identifier: MIT */
/* Free space on the database's file system. */
#ifndef HF_STORES_SQLITE_SPACE_H
#define HF_STORES_SQLITE_SPACE_H

#include "stores/sql/sqlite/files/path.h"

/* Whether this user can write that many more bytes. */
bool hf__space_is_free(const hf__sqlite_path *path, int64_t bytes);

/* Whether a reserve of that size would leave plenty for others. */
bool hf__space_allows_reserve(const hf__sqlite_path *path, int64_t bytes);

#endif
