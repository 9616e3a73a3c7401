/* SPDX-License-Identifier: MIT */
/*
 * Turns a URL into a database file that is safe to use. It checks the location, the type of file system, and the
 * write permissions of other users. Nothing is created before these checks pass.
 */
#ifndef HF_STORES_SQLITE_PATH_H
#define HF_STORES_SQLITE_PATH_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include <holdfast/store.h>

typedef struct hf__sqlite_path {
    char   text[PATH_MAX];         /* absolute, without symbolic links */
    char   url[3 * PATH_MAX + 16]; /* the same as a URL */
    char   folder[PATH_MAX];       /* contains the file */
    mode_t mode;                   /* of new files; folders also get the search bits */
    gid_t  group;                  /* (gid_t)-1: the default group */
    dev_t  device;                 /* of the file */
    ino_t  inode;
    uid_t  owner;
    gid_t  owner_group;
} hf__sqlite_path;

/* Resolves and checks the path, and creates an empty file if it is missing. */
[[nodiscard]] int hf__sqlite_path_open(hf__sqlite_path *path, const hf_url *url, hf_error *err);

/* Returns HF_EREFUSED if the file was replaced or removed. Costs one stat(). */
[[nodiscard]] int hf__sqlite_path_same(const hf__sqlite_path *path, hf_error *err);

/* Returns HF_EREFUSED if the -wal, -shm or -journal file belongs to another user, who may have planted it in a
 * shared folder. */
[[nodiscard]] int hf__sqlite_path_check_wal_files(const hf__sqlite_path *path, hf_error *err);

/* Gives a new file or folder the URL's permissions. For root, it also sets the database's owner. It takes a
 * descriptor because the name may refer to another file by now. Returns 0, or -1 with errno. */
int hf__sqlite_path_set_permissions(const hf__sqlite_path *path, int fd, bool folder);

#endif
