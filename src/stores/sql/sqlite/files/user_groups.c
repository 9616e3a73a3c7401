/* SPDX-License-Identifier: MIT */
/* See user_groups.h. */
#include "stores/sql/sqlite/files/user_groups.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/threads/fork_gate.h"

#define FORK_WAIT_MS 1000   /* a lookup may ask a directory server */
#define ENTRY_BYTES 4000000 /* only the pages that an entry needs are touched */

/* A lookup holds locks that would stay locked in a child. */
HF__FORK_GATE(fork_gate, .wait_ms = FORK_WAIT_MS, .counts_from_entry = true);

/* A group's entry lists its members, so it has no limit. */
static bool find_by_name(const char *name, gid_t *gid)
{
    struct group entry, *found = NULL;
    int          error = ERANGE;

    for (size_t size = ENTRY_BYTES; error == ERANGE && size <= SIZE_MAX / 2; size *= 2) {
        char *buffer = malloc(size);
        hf__fork_gate_enter(&fork_gate);
        error = buffer != NULL ? getgrnam_r(name, &entry, buffer, size, &found) : ENOMEM;
        hf__fork_gate_leave(&fork_gate);
        free(buffer);
    }
    if (found != NULL)
        *gid = found->gr_gid;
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

    getpwuid_r(geteuid(), &user_entry, buffer, ENTRY_BYTES, &user);
    if (user == NULL || user->pw_gid != gid)
        return false;
    snprintf(name, sizeof name, "%s", user->pw_name);
    getgrgid_r(gid, &group_entry, buffer, ENTRY_BYTES, &group);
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
    char *buffer = malloc(ENTRY_BYTES);

    hf__fork_gate_enter(&fork_gate);
    bool result = buffer != NULL && is_private(gid, buffer);
    hf__fork_gate_leave(&fork_gate);
    free(buffer);
    return result;
}

bool hf__user_home(char *home, size_t size)
{
    struct passwd entry, *user = NULL;
    char         *buffer = malloc(ENTRY_BYTES);

    hf__fork_gate_enter(&fork_gate);
    if (buffer != NULL)
        getpwuid_r(geteuid(), &entry, buffer, ENTRY_BYTES, &user);
    hf__fork_gate_leave(&fork_gate);
    bool found = user != NULL && (size_t)snprintf(home, size, "%s", user->pw_dir) < size;
    free(buffer);
    return found;
}
