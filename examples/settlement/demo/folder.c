/* SPDX-License-Identifier: MIT */

/* Creates the temporary folder and removes it at exit. Children do not inherit the exit handler: they call exec. */
#include "demo/folder.h"

#include "support/die.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static bool folder_try(char folder[PATH_MAX], const char *parent)
{
    char *resolved = parent != NULL && *parent != '\0' ? realpath(parent, NULL) : NULL;
    bool  made = resolved != NULL && snprintf(folder, PATH_MAX, "%s/settlement-XXXXXX", resolved) < PATH_MAX &&
                 mkdtemp(folder) != NULL;
    free(resolved);
    return made;
}

static char removed_at_exit[PATH_MAX];

static int folder_remove_one(const char *path, const struct stat *status, int kind, struct FTW *where)
{
    (void)status, (void)kind, (void)where;
    return remove(path);
}

static void folder_remove(void)
{
    if (nftw(removed_at_exit, folder_remove_one, 16, FTW_DEPTH | FTW_PHYS) != 0)
        fprintf(stderr, "settlement: cannot remove %s: %s\n", removed_at_exit, strerror(errno));
}

void folder_create(char folder[PATH_MAX], const char *base, bool keep)
{
    if (base != NULL && !folder_try(folder, base))
        die("cannot create a folder in %s: %s", base, strerror(errno));
    if (base == NULL && !folder_try(folder, getenv("TMPDIR")) && !folder_try(folder, SETTLEMENT_BUILD) &&
        !folder_try(folder, "/tmp"))
        die("cannot create a folder in /tmp: %s", strerror(errno));
    strcpy(removed_at_exit, folder);
    if (keep || atexit(folder_remove) != 0)
        fprintf(stderr, "settlement: the files stay in %s\n", folder);
}

void folder_create_child(char subfolder[PATH_MAX], const char *folder, const char *name)
{
    if (snprintf(subfolder, PATH_MAX, "%s/%s", folder, name) >= PATH_MAX || mkdir(subfolder, 0700) != 0)
        die("cannot create %s in %s: %s", name, folder, strerror(errno));
}
