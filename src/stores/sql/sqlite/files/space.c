/* SPDX-License-Identifier: MIT */
/* See space.h. */
#include "stores/sql/sqlite/files/space.h"

#include <errno.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/os/system.h"

/* A file that passes the limit raises SIGXFSZ. */
static bool file_size_is_limited(void)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur < (rlim_t)1 << 26;
}

/* The file system's figure leaves out quotas and the blocks that are kept for root, so a trial decides. */
bool hf__space_is_free(const hf__sqlite_path *path, int64_t bytes)
{
    hf__file_system fs;
    bool            reported = hf__os_file_system(path->folder, &fs) != 0 || fs.unlimited || fs.free_bytes >= bytes;
    int             fd, sys;

    if ((!reported && geteuid() != 0) || file_size_is_limited() || (fd = hf__os_open_unnamed(path->folder)) < 0)
        return reported;
    sys = hf__os_allocate(fd, bytes);
    close(fd);
    return sys == 0 || (reported && sys != ENOSPC && sys != EDQUOT);
}

bool hf__space_allows_reserve(const hf__sqlite_path *path, int64_t bytes)
{
    return !file_size_is_limited() && hf__space_is_free(path, 3 * bytes);
}
