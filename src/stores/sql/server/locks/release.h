/* SPDX-License-Identifier: MIT */
/* The release and break operations. */
#ifndef HF_STORES_DATABASE_RELEASE_H
#define HF_STORES_DATABASE_RELEASE_H

#include "stores/sql/server/client/state.h"

[[nodiscard]] int hf__db_release(hf__db *db, hf_request *request);
[[nodiscard]] int hf__db_break(hf__db *db, hf_request *request);

#endif
