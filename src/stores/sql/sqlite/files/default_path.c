/* SPDX-License-Identifier: MIT */
/* See default_path.h. */
#include "stores/sql/sqlite/files/default_path.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/os/system.h"
#include "stores/sql/sqlite/files/user_groups.h"

#define IN_STATE "/holdfast"
#define IN_HOME "/.local/state" IN_STATE
#define FILE_NAME "/locks.db"

int hf__sqlite_make_folders(char *folder, hf_error *err)
{
    for (char *p = folder + 1;; p++) {
        char end = *p;
        if (end != '/' && end != '\0')
            continue;
        *p = '\0';
        if (mkdir(folder, 0700) != 0 && errno != EEXIST)
            return hf__fail_sys(err, HF_EREFUSED, errno,
                                "cannot create the folder %s for the lock database; name another place with "
                                "sqlite:///path or HOLDFAST_STORE",
                                folder);
        *p = end;
        if (end == '\0')
            return HF_OK;
    }
}

static bool join(char path[PATH_MAX], const char *base, const char *rest)
{
    return base != NULL && base[0] == '/' && snprintf(path, PATH_MAX, "%s%s", base, rest) < PATH_MAX;
}

/* A service's account often has a home that does not exist, or is not its own. */
static bool folder_of_account(char folder[PATH_MAX])
{
    char        home[PATH_MAX];
    struct stat st;
    bool        has_home = hf__user_home(home, sizeof home) && stat(home, &st) == 0 && st.st_uid == geteuid();

    return join(folder, has_home ? home : getenv("HOME"), IN_HOME);
}

static bool folder_of_environment(char folder[PATH_MAX])
{
    return join(folder, getenv("XDG_STATE_HOME"), IN_STATE) || join(folder, getenv("HOME"), IN_HOME);
}

/* Creates the folder, and gives the file's path without links in it. Returns false if no database can be there. */
static bool prepare(char file[PATH_MAX], const char *folder)
{
    char            copy[PATH_MAX], real[PATH_MAX];
    hf__file_system fs;

    return join(copy, folder, "") && hf__sqlite_make_folders(copy, NULL) == HF_OK && realpath(folder, real) != NULL &&
           hf__os_file_system(real, &fs) == 0 && fs.local && join(file, real, FILE_NAME);
}

/* Unlike realpath(), it also follows a link whose file is gone, so that the file is made again where the link says. */
static void follow(char target[PATH_MAX], const char *file)
{
    ssize_t length = readlink(file, target, PATH_MAX - 1);

    if (length > 0 && target[0] == '/')
        target[length] = '\0';
    else
        join(target, file, "");
}

static bool is_file(const char *path, const struct stat *file)
{
    struct stat st;

    return stat(path, &st) == 0 && st.st_dev == file->st_dev && st.st_ino == file->st_ino;
}

/* Makes both names lead to one file. symlink() never replaces a name, so a file that exists stays the one in use. */
static int unite(char path[PATH_MAX], const char *own, const char *other, hf_error *err)
{
    struct stat file;

    if (symlink(path, other) == 0 || stat(other, &file) != 0 || is_file(own, &file))
        return HF_OK;
    join(path, other, "");
    if (symlink(other, own) == 0 || errno != EEXIST || is_file(own, &file))
        return HF_OK;
    return hf__fail(err, HF_EREFUSED,
                    "this user has two lock files, whose locks do not exclude each other: %s and %s; remove one while "
                    "no program uses it, or name one with sqlite:///path",
                    own, other);
}

int hf__sqlite_default_path(char path[PATH_MAX], hf_error *err)
{
    char folder[PATH_MAX], own[PATH_MAX], other[PATH_MAX];

    if (geteuid() == 0 && join(path, "/var/lib", IN_STATE FILE_NAME))
        return HF_OK;
    if (folder_of_account(folder) && prepare(own, folder)) {
        follow(path, own);
        bool has_other = folder_of_environment(folder) && prepare(other, folder) && strcmp(other, own) != 0 &&
                         strcmp(other, path) != 0;
        return has_other ? unite(path, own, other, err) : HF_OK;
    }
    if ((folder_of_environment(folder) || folder_of_account(folder)) && join(path, folder, FILE_NAME))
        return HF_OK;
    return hf__fail(err, HF_EINVALID,
                    "this user has no home folder, so there is no default place for the lock database; name one: "
                    "sqlite:///path/to/locks.db");
}
