/* SPDX-License-Identifier: MIT */
/* See wal_files.h. */
#include "stores/sql/sqlite/files/wal_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/os/system.h"

void hf__wal_files_init(hf__wal_file wal_files[2])
{
    wal_files[0].pin = wal_files[1].pin = wal_files[0].folder_fd = wal_files[1].folder_fd = -1;
}

static int open_one(hf__wal_file *file, hf_error *err)
{
    struct stat st;

    if (file->folder_fd < 0 || !hf__os_pin_file(file->text, &st, &file->pin))
        return hf__fail_sys(err, errno == ENOENT ? HF_EREFUSED : HF_EEXHAUSTED, errno, "cannot access %s", file->text);
    file->device = st.st_dev;
    file->inode = st.st_ino;
    return HF_OK;
}

int hf__wal_files_open(hf__wal_file wal_files[2], const hf__sqlite_path *path, hf_error *err)
{
    static const char *const suffixes[] = {"-wal", "-shm"};
    int                      status = HF_OK;

    for (int i = 0; i < 2 && status == HF_OK; i++) {
        snprintf(wal_files[i].text, sizeof wal_files[i].text, "%s%s", path->text, suffixes[i]);
        snprintf(wal_files[i].base, sizeof wal_files[i].base, "%.*s%s", NAME_MAX, strrchr(path->text, '/') + 1,
                 suffixes[i]);
        wal_files[i].folder_fd = hf__os_open_folder(path->folder);
        status = open_one(&wal_files[i], err);
    }
    return status;
}

void hf__wal_files_close(hf__wal_file wal_files[2])
{
    for (int i = 0; i < 2; i++) {
        if (wal_files[i].pin >= 0)
            close(wal_files[i].pin);
        if (wal_files[i].folder_fd >= 0)
            close(wal_files[i].folder_fd);
    }
    hf__wal_files_init(wal_files);
}

int hf__wal_files_same(const hf__wal_file wal_files[2], hf_error *err)
{
    struct stat st;

    for (int i = 0; i < 2; i++)
        if (wal_files[i].folder_fd >= 0 &&
            (fstatat(wal_files[i].folder_fd, wal_files[i].base, &st, AT_SYMLINK_NOFOLLOW) != 0 ||
             st.st_ino != wal_files[i].inode || st.st_dev != wal_files[i].device))
            return hf__fail(err, HF_EREFUSED,
                            "%s was removed or replaced while the lock database was in use; nothing more is granted "
                            "through it. Open the store again when all its users have ended",
                            wal_files[i].text);
    return HF_OK;
}
