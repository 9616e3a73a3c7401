/* SPDX-License-Identifier: MIT */
/* The attempts of a group. */
#ifndef HF_STORES_DATABASE_GROUP_ATTEMPT_H
#define HF_STORES_DATABASE_GROUP_ATTEMPT_H

#include "stores/sql/server/groups/group.h"

bool hf__group_takes_attempt(const hf_request *request);

/* Either all members have `once`, or none. */
void hf__group_attempt(hf__db_group *group);

#endif
