/* SPDX-License-Identifier: MIT */
/* The renew operation. */
#ifndef HF_STORES_DATABASE_RENEW_H
#define HF_STORES_DATABASE_RENEW_H

#include "stores/sql/server/client/state.h"

[[nodiscard]] int hf__db_renew(hf__db *db, hf_request *request);

#endif
