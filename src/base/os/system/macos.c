/* SPDX-License-Identifier: MIT */
/* macOS. See system.h, and bsd.c for the rest. */
#include "base/os/system.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/acl.h>
#include <sys/sysctl.h>

#include "base/os/time.h"

const char hf__os_boot_id_source[] = "kern.bootsessionuuid";

/* This is mach_continuous_time(), which runs while the machine sleeps. CLOCK_UPTIME_RAW stops then, and
 * CLOCK_MONOTONIC is derived from the wall clock. The self-test's check "sleep" compares the three. */
int64_t hf__os_now_us(void)
{
    return hf__read_clock_us(CLOCK_MONOTONIC_RAW);
}

const char *hf__os_clock_problem(void)
{
    return NULL;
}

int hf__os_boot_id(char id[HF__BOOT_ID_SIZE])
{
    size_t size = HF__BOOT_ID_SIZE - 1;

    if (sysctlbyname(hf__os_boot_id_source, id, &size, NULL, 0) != 0)
        return errno;
    id[size] = '\0';
    return 0;
}

bool hf__os_wipe_on_fork(void *pages, size_t size)
{
    (void)pages;
    (void)size;
    return false;
}

/* A file system without this command, such as one on the network, has done all that it can. */
bool hf__os_flush_drive(int fd)
{
    int result;

    do
        result = fcntl(fd, F_FULLFSYNC);
    while (result != 0 && errno == EINTR);
    return result == 0 || errno == ENOTSUP || errno == ENOTTY || errno == EINVAL;
}

bool hf__os_copy_acl(const char *path, int fd)
{
    acl_t acl = acl_get_file(path, ACL_TYPE_EXTENDED);
    int   sys;

    if (acl == NULL && errno == ENOENT) /* it has none, but the new file may have inherited one */
        acl = acl_init(0);
    if (acl == NULL)
        return errno == ENOTSUP;
    sys = acl_set_fd_np(fd, acl, ACL_TYPE_EXTENDED) == 0 ? 0 : errno;
    acl_free(acl);
    errno = sys;
    return sys == 0 || sys == ENOTSUP;
}
