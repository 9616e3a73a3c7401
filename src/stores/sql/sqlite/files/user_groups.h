/* SPDX-License-Identifier: MIT */
/* Looks up the system's users and their groups. */
#ifndef HF_STORES_SQLITE_USER_GROUPS_H
#define HF_STORES_SQLITE_USER_GROUPS_H

#include <stdbool.h>
#include <sys/types.h>

#define HF__NO_GROUP ((gid_t)-1)

/* Accepts a name or a number, since groups in containers often have no name. */
bool hf__user_group_find(const char *text, gid_t *group);

/* Many systems give each user a private group of the same name, and make folders group-writable. */
bool hf__user_group_is_private(gid_t gid);

/* Copies the home folder of this user's account. Returns false if there is no account. */
bool hf__user_home(char *home, size_t size);

#endif
