/* SPDX-License-Identifier: MIT */
/* The detach and attach operations. */
#ifndef HF_STORES_DATABASE_DETACH_H
#define HF_STORES_DATABASE_DETACH_H

#include "stores/sql/server/client/state.h"

[[nodiscard]] int hf__db_detach(hf__db *db, hf_request *request);
[[nodiscard]] int hf__db_attach(hf__db *db, hf_request *request);

#endif
