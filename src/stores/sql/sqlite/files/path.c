/* SPDX-License-Identifier: MIT */
/* Locates, checks and creates the database file. See path.h; docs/stores/sqlite.md explains the rules. */
#include "stores/sql/sqlite/files/path.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/id.h"
#include "base/os/system.h"
#include "base/url/ignored_options.h"
#include "stores/sql/sqlite/files/default_path.h"
#include "stores/sql/sqlite/files/user_groups.h"

static int fits(int len, size_t size, hf_error *err)
{
    if (len < 0 || (size_t)len >= size)
        return hf__fail(err, HF_EINVALID, "the path of the lock database is too long");
    return HF_OK;
}

/* Other programs mean no file by these names. As a file's name, each working directory would have its own locks. */
static bool names_memory(const hf_url *url)
{
    const char *name = url->text + strlen(url->scheme) + 1;

    name += strspn(name, "/");
    name += strncmp(name, "file:", 5) == 0 ? 5 : 0;
    return strncmp(name, ":memory:", 8) == 0 && (name[8] == '\0' || name[8] == '?');
}

static int parse_path(char path[PATH_MAX], const hf_url *url, bool *is_default, hf_error *err)
{
    *is_default = url->path == NULL || url->path[0] == '\0';
    if (url->host != NULL && url->host[0] != '\0')
        return hf__fail(err, HF_EINVALID,
                        "%s names a host; write three slashes for an absolute path (sqlite:///path) or none for a "
                        "relative one (sqlite:path)",
                        url->text);
    if (url->user != NULL || url->password != NULL)
        return hf__fail(err, HF_EINVALID, "%s names a user; a file has none", url->text);
    if (*is_default)
        return hf__sqlite_default_path(path, err);
    return fits(snprintf(path, PATH_MAX, "%s", url->path), PATH_MAX, err);
}

typedef struct permissions {
    bool  shared;
    char *group;
} permissions;

static const hf__url_option options[] = {
    {"mode", HF__IGNORED, .when = "rwc"}, /* in SQLite's own URIs: what Holdfast does anyway */
    {"mode", HF__AS_EITHER(permissions, shared, "0600 0660")},
    {"group", HF__AS_TEXT(permissions, group)},
    {NULL},
};

static int set_permissions(hf__sqlite_path *path, const permissions *given, hf_error *err)
{
    path->mode = given->shared ? 0660 : 0600;
    path->group = HF__NO_GROUP;
    if (given->group == NULL)
        return HF_OK;
    if (!given->shared)
        return hf__fail(err, HF_EINVALID, "group=%s needs mode=0660 beside it", given->group);
    if (!hf__user_group_find(given->group, &path->group))
        return hf__fail(err, HF_EINVALID, "group=%s: there is no such group; give its name or its number",
                        given->group);
    return HF_OK;
}

static int parse_options(hf__sqlite_path *path, const hf_url *url, hf_error *err)
{
    permissions            given = {false, NULL};
    const hf__option_group groups[] = {{options, &given, NULL}, {hf__ignored_options, NULL, NULL}, {NULL}};
    int                    status = hf__url_options_read(url, groups, err);

    if (status == HF_OK)
        status = set_permissions(path, &given, err);
    free(given.group);
    return status;
}

/* Splits "a/b" into "a" and "b". The folder of "b" is ".", and that of "/b" is "/". */
static int split(const char *path, char *folder, size_t size, const char **base, hf_error *err)
{
    const char *slash = strrchr(path, '/');
    int         len = slash == NULL ? 1 : slash == path ? 1 : (int)(slash - path);

    *base = slash == NULL ? path : slash + 1;
    if ((*base)[0] == '\0' || strcmp(*base, ".") == 0 || strcmp(*base, "..") == 0)
        return hf__fail(err, HF_EINVALID, "%s names a folder, not a file for the lock database", path);
    return fits(snprintf(folder, size, "%.*s", len, slash == NULL ? "." : path), size, err);
}

/* Truncates the path to its nearest existing ancestor. */
static void existing_part(char *path)
{
    struct stat st;

    while (stat(path, &st) != 0 && errno == ENOENT) {
        char *slash = strrchr(path, '/');
        if (slash == NULL)
            strcpy(path, ".");
        else if (slash == path)
            path[1] = '\0';
        else
            *slash = '\0';
    }
}

static int check_file_system(const char *folder, const char *file, hf_error *err)
{
    char            there[PATH_MAX];
    hf__file_system fs;
    int             sys;

    snprintf(there, sizeof there, "%s", folder);
    existing_part(there);
    sys = hf__os_file_system(there, &fs);
    if (sys != 0)
        return hf__fail_sys(err, HF_EREFUSED, sys, "cannot access the file system of %s", there);
    if (!fs.local)
        return hf__fail(err, HF_EREFUSED,
                        "%s would be on a network file system or one that is not known to keep file locks (type %s); "
                        "put the lock database on a local disk, or use a store with a server",
                        file, fs.type);
    return HF_OK;
}

/* If an ancestor is world-writable and not sticky, any user could replace the folder below it. Any user could also
 * have planted a symbolic link in a world-writable ancestor. */
static int check_ancestors(const char *folder, hf_error *err)
{
    char        part[PATH_MAX];
    struct stat parent, st;
    size_t      len = strlen(folder);

    if (folder[0] != '/' || stat("/", &parent) != 0)
        return HF_OK;
    for (size_t i = 1; i <= len; i++) {
        if (folder[i] != '/' && folder[i] != '\0')
            continue;
        snprintf(part, sizeof part, "%.*s", (int)i, folder);
        if (lstat(part, &st) != 0)
            return hf__fail_sys(err, HF_EREFUSED, errno, "cannot access %s", part);
        if (S_ISLNK(st.st_mode) && (parent.st_mode & S_IWOTH))
            return hf__fail(err, HF_EREFUSED,
                            "%s is a symbolic link in a world-writable folder; name the lock database "
                            "without it",
                            part);
        if ((parent.st_mode & S_IWOTH) && !(parent.st_mode & S_ISVTX))
            return hf__fail(err, HF_EREFUSED,
                            "any user may rename %s, since its folder is writable for all and not sticky; use another "
                            "place or chmod o-w it",
                            part);
        if (stat(part, &parent) != 0)
            return hf__fail_sys(err, HF_EREFUSED, errno, "cannot access %s", part);
    }
    return HF_OK;
}

/* "Others" are all users except the caller, root, and the group that the URL names. */
static bool others_may_write(const hf__sqlite_path *path, const struct stat *st)
{
    if (st->st_uid != geteuid() && st->st_uid != 0 && geteuid() != 0 && path->group == HF__NO_GROUP)
        return true;
    if (st->st_mode & S_IWOTH)
        return true;
    return (st->st_mode & S_IWGRP) && st->st_gid != path->group && !hf__user_group_is_private(st->st_gid);
}

static int check_folder(const hf__sqlite_path *path, const struct stat *folder, const struct stat *file, hf_error *err)
{
    if (path->group != HF__NO_GROUP && path->group != getegid() &&
        !((folder->st_mode & S_ISGID) && folder->st_gid == path->group))
        return hf__fail(
            err, HF_EREFUSED,
            "files that SQLite makes in %s would not belong to the group that the URL names; chgrp the folder to "
            "it and chmod g+s it",
            path->folder);
    if (!others_may_write(path, folder))
        return HF_OK;
    if (!(folder->st_mode & S_ISVTX))
        return hf__fail(err, HF_EREFUSED,
                        "others may write to the folder %s and could put another lock database there; use a folder "
                        "of your own, chmod go-w it, or name its group with ?mode=0660&group=",
                        path->folder);
    if (file != NULL && file->st_uid != geteuid())
        return hf__fail(err, HF_EREFUSED,
                        "%s is in a folder that others may write to and belongs to user %u, not to you", path->text,
                        (unsigned)file->st_uid);
    return HF_OK;
}

/*
 * Creates the empty file under a temporary name and links it into place, so that it appears with its final
 * permissions. This code never opens an existing database: closing any descriptor of a file drops all of the
 * process's POSIX locks on it, including SQLite's.
 */
static int make_file(const hf__sqlite_path *path, hf_error *err)
{
    char  other[PATH_MAX], hex[HF_ID_HEX];
    hf_id id;
    int   fd, sys = 0;

    if (!hf__id_random(&id))
        return hf__fail(err, HF_EEXHAUSTED, "the system cannot provide random bytes");
    hf__id_hex(&id, hex);
    if (fits(snprintf(other, sizeof other, "%s/.holdfast-%s", path->folder, hex), sizeof other, err) != HF_OK)
        return HF_EINVALID;
    fd = open(other, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return hf__fail_sys(err, errno == ENOSPC || errno == EMFILE || errno == ENFILE ? HF_EEXHAUSTED : HF_EREFUSED,
                            errno,
                            "cannot create the lock database %s; make its folder writable for you or name another "
                            "place with sqlite:///path or HOLDFAST_STORE",
                            path->text);
    if (hf__sqlite_path_set_permissions(path, fd, false) != 0)
        sys = errno;
    close(fd); /* before the link, after which SQLite may lock the file on another thread */
    if (sys == 0 && link(other, path->text) != 0 && errno != EEXIST)
        sys = errno;
    unlink(other);
    return sys == 0 ? HF_OK : hf__fail_sys(err, HF_EREFUSED, sys, "cannot create the lock database %s", path->text);
}

int hf__sqlite_path_set_permissions(const hf__sqlite_path *path, int fd, bool folder)
{
    mode_t mode = folder ? path->mode | (path->mode & 0060 ? 0110 : 0100) : path->mode;
    uid_t  owner = geteuid() == 0 && path->inode != 0 ? path->owner : (uid_t)-1;
    gid_t  group = owner != (uid_t)-1 ? path->owner_group : path->group;

    if ((owner != (uid_t)-1 || group != HF__NO_GROUP) && fchown(fd, owner, group) != 0)
        return -1;
    return fchmod(fd, mode);
}

int hf__sqlite_path_check_wal_files(const hf__sqlite_path *path, hf_error *err)
{
    static const char *const suffixes[] = {"-wal", "-shm", "-journal"};
    char                     file[PATH_MAX + 16];
    struct stat              st;

    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
        snprintf(file, sizeof file, "%s%s", path->text, suffixes[i]);
        if (lstat(file, &st) != 0)
            continue;
        bool trusted = st.st_uid == path->owner || st.st_uid == geteuid() || st.st_uid == 0 || path->mode != 0600;
        if (!S_ISREG(st.st_mode) || !trusted)
            return hf__fail(err, HF_EREFUSED, "%s is not a regular file that you own (its owner is user %u); remove it",
                            file, (unsigned)st.st_uid);
    }
    return HF_OK;
}

static int use_file(hf__sqlite_path *path, const struct stat *folder, hf_error *err)
{
    struct stat st;
    int         status;

    if (lstat(path->text, &st) != 0) {
        if (errno != ENOENT)
            return hf__fail_sys(err, HF_EREFUSED, errno, "cannot access the lock database %s", path->text);
        status = check_folder(path, folder, NULL, err);
        if (status == HF_OK)
            status = make_file(path, err);
        if (status != HF_OK)
            return status;
        if (lstat(path->text, &st) != 0)
            return hf__fail_sys(err, HF_EREFUSED, errno, "the lock database %s was removed right after its creation",
                                path->text);
    }
    if (!S_ISREG(st.st_mode))
        return hf__fail(err, HF_EREFUSED, "%s is %s; the lock database must be a plain file", path->text,
                        S_ISLNK(st.st_mode)   ? "a symbolic link"
                        : S_ISDIR(st.st_mode) ? "a folder"
                                              : "a special file");
    path->device = st.st_dev;
    path->inode = st.st_ino;
    path->owner = st.st_uid;
    path->owner_group = st.st_gid;
    status = check_folder(path, folder, &st, err);
    return status == HF_OK ? hf__sqlite_path_check_wal_files(path, err) : status;
}

/* Follows a symbolic link unless its folder is world-writable. use_file() refuses the others. */
static void follow_own_link(char *wanted, size_t size)
{
    char        resolved[PATH_MAX], folder[PATH_MAX];
    const char *base;
    struct stat st, parent;

    if (lstat(wanted, &st) != 0 || !S_ISLNK(st.st_mode) || split(wanted, folder, sizeof folder, &base, NULL) != HF_OK)
        return;
    if (stat(folder, &parent) == 0 && !(parent.st_mode & S_IWOTH) && realpath(wanted, resolved) != NULL)
        snprintf(wanted, size, "%s", resolved);
}

/* Writes the path as an absolute URL. */
static void write_url(hf__sqlite_path *path)
{
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/-._~";
    char             *to = path->url + sprintf(path->url, "sqlite://");

    for (const char *from = path->text; *from != '\0'; from++)
        to += sprintf(to, strchr(plain, *from) != NULL ? "%c" : "%%%02X", (unsigned char)*from);
}

int hf__sqlite_path_open(hf__sqlite_path *path, const hf_url *url, hf_error *err)
{
    char        wanted[PATH_MAX], folder[PATH_MAX];
    const char *base;
    struct stat st;
    bool        is_default;
    int         status;

    memset(path, 0, sizeof *path);
    if (names_memory(url))
        return hf__fail(err, HF_EINVALID,
                        "the store URL names a database in memory; write memory: for locks within one process, or "
                        "sqlite:./:memory: for a file of that name");
    if ((status = parse_options(path, url, err)) != HF_OK)
        return status;
    if ((status = parse_path(wanted, url, &is_default, err)) != HF_OK)
        return status;
    follow_own_link(wanted, sizeof wanted);
    if (split(wanted, folder, sizeof folder, &base, err) != HF_OK)
        return HF_EINVALID;
    if (check_file_system(folder, wanted, err) != HF_OK)
        return HF_EREFUSED;
    if (is_default && hf__sqlite_make_folders(folder, err) != HF_OK)
        return HF_EREFUSED;
    if (realpath(folder, path->folder) == NULL || stat(path->folder, &st) != 0)
        return hf__fail_sys(err, HF_EREFUSED, errno, "the folder %s of the lock database cannot be used; make it first",
                            folder);
    if (!S_ISDIR(st.st_mode))
        return hf__fail(err, HF_EREFUSED, "%s is not a folder", folder);
    if (fits(snprintf(path->text, sizeof path->text, "%s/%s", strcmp(path->folder, "/") == 0 ? "" : path->folder, base),
             sizeof path->text, err) != HF_OK)
        return HF_EINVALID;
    if (check_ancestors(folder, err) != HF_OK || check_ancestors(path->folder, err) != HF_OK ||
        check_file_system(path->folder, path->text, err) != HF_OK)
        return HF_EREFUSED;
    write_url(path);
    return use_file(path, &st, err);
}

int hf__sqlite_path_same(const hf__sqlite_path *path, hf_error *err)
{
    struct stat st;

    if (stat(path->text, &st) == 0 && st.st_ino == path->inode && st.st_dev == path->device)
        return HF_OK;
    return hf__fail(err, HF_EREFUSED,
                    "the lock database %s was replaced or removed while it was in use; nothing more is granted through "
                    "it. Open the store again when all its users have ended",
                    path->text);
}
