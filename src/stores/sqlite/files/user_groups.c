/* SPDX-License-Identifier: MIT */
/* See user_groups.h. */
#include "stores/sqlite/files/user_groups.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/threads/fork_gate.h"

#define FORK_WAIT_MS 1000       /* a lookup may ask a directory server */
#define ENTRY_BYTES_MAX 4000000 /* a group's entry lists its members. Only the pages that it needs are touched */

/* A lookup holds locks that would stay locked in a child. */
HF__FORK_GATE(fork_gate, .wait_ms = FORK_WAIT_MS, .counts_from_entry = true);

static bool find_by_name(const char *name, gid_t *gid)
{
    char        *buffer = malloc(ENTRY_BYTES_MAX);
    struct group entry, *found = NULL;

    if (buffer == NULL)
        return false;
    hf__fork_gate_enter(&fork_gate);
    getgrnam_r(name, &entry, buffer, ENTRY_BYTES_MAX, &found);
    hf__fork_gate_leave(&fork_gate);
    if (found != NULL)
        *gid = found->gr_gid;
    free(buffer);
    return found != NULL;
}

bool hf__user_group_find(const char *text, gid_t *group)
{
    char              *end;
    unsigned long long number;

    if (find_by_name(text, group))
        return true;
    if (*text < '0' || *text > '9')
        return false;
    number = strtoull(text, &end, 10);
    *group = (gid_t)number;
    return *end == '\0' && number < HF__NO_GROUP;
}

static bool is_private(gid_t gid, char *buffer)
{
    struct passwd user_entry, *user = NULL;
    struct group  group_entry, *group = NULL;
    char          name[64];

    getpwuid_r(geteuid(), &user_entry, buffer, ENTRY_BYTES_MAX, &user);
    if (user == NULL || user->pw_gid != gid)
        return false;
    snprintf(name, sizeof name, "%s", user->pw_name);
    getgrgid_r(gid, &group_entry, buffer, ENTRY_BYTES_MAX, &group);
    if (group == NULL || strcmp(group->gr_name, name) != 0)
        return false;
    for (char **member = group->gr_mem; *member != NULL; member++) {
        if (strcmp(*member, name) != 0)
            return false;
    }
    return true;
}

bool hf__user_group_is_private(gid_t gid)
{
    char *buffer = malloc(ENTRY_BYTES_MAX);

    hf__fork_gate_enter(&fork_gate);
    bool result = buffer != NULL && is_private(gid, buffer);
    hf__fork_gate_leave(&fork_gate);
    free(buffer);
    return result;
}
