/* SPDX-License-Identifier: MIT */
/* The list operations. */
#ifndef HF_STORES_DATABASE_LIST_H
#define HF_STORES_DATABASE_LIST_H

#include "stores/sql/server/client/state.h"

[[nodiscard]] int hf__db_list(hf__db *db, hf_request *request);
[[nodiscard]] int hf__db_list_marks(hf__db *db, hf_request *request);

#endif
