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

/* A lookup returns a shared buffer, and holds locks that would stay locked in a child. */
HF__FORK_GATE(fork_gate, .wait_ms = 0);

static bool find_by_name(const char *name, gid_t *group)
{
    hf__fork_gate_lock(&fork_gate);
    const struct group *found = getgrnam(name);
    if (found != NULL)
        *group = found->gr_gid;
    hf__fork_gate_unlock(&fork_gate);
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

static bool is_private(gid_t gid)
{
    struct passwd *user = getpwuid(geteuid());
    char           name[64];
    struct group  *group;

    if (user == NULL || user->pw_gid != gid)
        return false;
    snprintf(name, sizeof name, "%s", user->pw_name);
    group = getgrgid(gid);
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
    hf__fork_gate_lock(&fork_gate);
    bool result = is_private(gid);
    hf__fork_gate_unlock(&fork_gate);
    return result;
}
