/* SPDX-License-Identifier: MIT */
/*
 * The guard of a file. A folder beside the file has an empty entry for each holder, named by its stamp. New content is
 * staged there as "<stamp>.<random>". A holder deletes all entries of earlier holders, so their late renames fail.
 * Nothing is locked, so a frozen holder blocks nobody.
 *
 * A listing is not atomic. Two rules make up for that: content is staged before the check, and entries are deleted
 * lowest first. So a refused holder must leave its own entry to the next holder.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <holdfast/guard.h>

#include "base/error.h"
#include "base/id.h"
#include "base/os/system.h"
#include "base/threads/process_stats.h"
#include "guards/location.h"

static const char shape[] = "hs1-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-ddddddddddddddddddd-ddddddddddddd-xxxxxxxxxxxxxxxx";

enum { FENCE_AT = 37, FENCE_LEN = 19, TIME_AT = 57, TIME_LEN = 13, STAMP_LEN = sizeof shape - 1 };

typedef struct listing {
    char (*names)[NAME_MAX + 1];
    size_t count;
} listing;

static bool begins_with_stamp(const char *text)
{
    for (size_t i = 0; i < STAMP_LEN; i++) {
        bool digit = text[i] >= '0' && text[i] <= '9', hex = digit || (text[i] >= 'a' && text[i] <= 'f');
        if (!(shape[i] == 'x' ? hex : shape[i] == 'd' ? digit : text[i] == shape[i]))
            return false;
    }
    return strspn(text + FENCE_AT, "0") < FENCE_LEN;
}

static int check_stamp(const char *stamp, hf_error *err)
{
    if (stamp != NULL && begins_with_stamp(stamp) && stamp[STAMP_LEN] == '\0')
        return HF_OK;
    return hf__fail(err, HF_EINVALID, "not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP");
}

static bool append(listing *list, const char *name)
{
    void *grown = realloc(list->names, (list->count + 1) * sizeof *list->names);

    if (grown == NULL)
        return false;
    list->names = grown;
    snprintf(list->names[list->count++], sizeof *list->names, "%s", name);
    return true;
}

static bool read_entries(DIR *folder, const char *stamp, listing *list)
{
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(folder);
        if (entry == NULL)
            return errno == 0;
        if (strncmp(entry->d_name, stamp, FENCE_AT) == 0 && begins_with_stamp(entry->d_name) &&
            !append(list, entry->d_name))
            return false;
    }
}

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* Lists the entries of the stamp's lock, lowest first. */
static int list_entries(const hf__location *location, const char *stamp, listing *list, hf_error *err)
{
    int  fd = openat(location->stamps, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *folder = fd >= 0 ? fdopendir(fd) : NULL;
    bool whole = folder != NULL && read_entries(folder, stamp, list);
    int  status = whole ? HF_OK : hf__location_fail(location, "list the stamps of", err);

    if (folder != NULL)
        closedir(folder);
    else if (fd >= 0)
        close(fd);
    if (list->count > 1)
        qsort(list->names, list->count, sizeof *list->names, by_name);
    return status;
}

static int refuse_as_stale(const hf__location *location, hf_error *err)
{
    return hf__fail(err, HF_STALE,
                    "%.250s: stale: a later holder of the lock has been here; acquire it again and start over",
                    location->path);
}

static int judge(const hf__location *location, const char *stamp, const listing *list, hf_error *err)
{
    const char *highest = list->count > 0 ? list->names[list->count - 1] : "";
    int         order = strncmp(highest, stamp, STAMP_LEN);

    if (order > 0 && strncmp(highest + TIME_AT, stamp + TIME_AT, TIME_LEN) < 0)
        return hf__fail(err, HF_STALE,
                        "%.250s: fences fell: if the lock store was restored or replaced, set epoch=%d or more in its "
                        "URL; see docs/operation/restore.md",
                        location->path, (int)(strtoull(highest + FENCE_AT, NULL, 10) / HF_EPOCH_FENCES) + 1);
    /* If our own entry is missing, a later holder has deleted it. */
    return order == 0 ? HF_OK : refuse_as_stale(location, err);
}

static int delete_earlier(const hf__location *location, const char *stamp, const listing *list, hf_error *err)
{
    for (size_t i = 0; i < list->count && strcmp(list->names[i], stamp) < 0; i++)
        if (unlinkat(location->stamps, list->names[i], 0) != 0 && errno != ENOENT)
            return hf__location_fail(location, "delete an earlier stamp of", err);
    return HF_OK;
}

static bool sync_file(int fd)
{
    return fsync(fd) == 0 && hf__os_flush_drive(fd);
}

/* Some file systems cannot sync a folder, and say EINVAL. */
static bool sync_folder(int fd)
{
    return sync_file(fd) || errno == EINVAL;
}

static bool record(const hf__location *location, const char *stamp)
{
    int fd = openat(location->stamps, stamp, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);

    return (fd >= 0 ? close(fd) == 0 : errno == EEXIST) && sync_folder(location->stamps) &&
           sync_folder(location->parent);
}

static int enter(const hf__location *location, const char *stamp, hf_error *err)
{
    listing list = {0};

    if (!record(location, stamp))
        return hf__location_fail(location, "record a stamp beside", err);
    int status = list_entries(location, stamp, &list, err);
    if (status == HF_OK)
        status = judge(location, stamp, &list, err);
    if (status == HF_OK)
        status = delete_earlier(location, stamp, &list, err);
    free(list.names);
    return status;
}

static int fill(const hf__location *location, int fd, const char *data, size_t size, hf_error *err)
{
    for (size_t done = 0; done < size;) {
        ssize_t count = write(fd, data + done, size - done);
        if (count < 0 && errno != EINTR)
            return hf__location_fail(location, "write the new content of", err);
        if (count > 0)
            done += (size_t)count;
    }
    if (location->exists && !hf__location_copy_access(location, fd))
        return hf__location_fail(location, "keep the group and the permissions of", err);
    return sync_file(fd) ? HF_OK : hf__location_fail(location, "sync the new content of", err);
}

static int publish(const hf__location *location, const char *staged, hf_error *err)
{
    if (renameat(location->stamps, staged, location->parent, location->name) != 0)
        return errno == ENOENT ? refuse_as_stale(location, err) : hf__location_fail(location, "replace", err);
    return sync_folder(location->parent) ? HF_OK : hf__location_fail(location, "sync the folder after replacing", err);
}

static int replace(const hf__location *location, const char *stamp, const void *data, size_t size, hf_error *err)
{
    char  staged[STAMP_LEN + 1 + HF_ID_HEX], suffix[HF_ID_HEX];
    hf_id id;

    if (!hf__id_random(&id))
        return hf__location_fail(location, "draw a random name for the new content of", err);
    hf__id_hex(&id, suffix);
    snprintf(staged, sizeof staged, "%s.%s", stamp, suffix);
    int fd = openat(location->stamps, staged, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, location->exists ? 0600 : 0666);
    if (fd < 0)
        return hf__location_fail(location, "stage the new content of", err);

    int status = fill(location, fd, data, size, err);
    close(fd);
    if (status == HF_OK)
        status = enter(location, stamp, err);
    if (status == HF_OK)
        status = publish(location, staged, err);
    if (status != HF_OK)
        unlinkat(location->stamps, staged, 0);
    return status;
}

static int finish(hf__location *location, int status)
{
    hf__location_close(location);
    if (status == HF_STALE)
        HF_COUNT(stale);
    return status;
}

int hf_guard_file(const char *path, const char *stamp, hf_error *err)
{
    hf__location location;

    if (check_stamp(stamp, err) != HF_OK)
        return HF_EINVALID;
    int status = hf__location_open(&location, path, err);
    if (status == HF_OK)
        status = enter(&location, stamp, err);
    return finish(&location, status);
}

int hf_guard_replace(const char *path, const char *stamp, const void *data, size_t size, hf_error *err)
{
    hf__location location;

    if (check_stamp(stamp, err) != HF_OK)
        return HF_EINVALID;
    if (data == NULL && size > 0)
        return hf__fail(err, HF_EINVALID, "the new content is NULL, but its size is %zu", size);
    int status = hf__location_open(&location, path, err);
    if (status == HF_OK)
        status = replace(&location, stamp, data, size, err);
    return finish(&location, status);
}
