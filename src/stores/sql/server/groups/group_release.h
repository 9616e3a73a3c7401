/* SPDX-License-Identifier: MIT */
/* The releases of a group. */
#ifndef HF_STORES_DATABASE_GROUP_RELEASE_H
#define HF_STORES_DATABASE_GROUP_RELEASE_H

#include "stores/sql/server/groups/group.h"

bool hf__group_takes_release(const hf_request *request);

/* Either all members complete a `once`, or none. */
void hf__group_release(hf__db_group *group);

#endif
