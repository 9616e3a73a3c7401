/* SPDX-License-Identifier: MIT */
/* See system.h. */
#include <errno.h>
#include <limits.h>
#include <mach-o/dyld.h>

#include "self_test/system.h"

const char *system_own_path(void)
{
    static char path[4 * PATH_MAX];
    uint32_t    size = sizeof(path);

    errno = ENAMETOOLONG;
    return _NSGetExecutablePath(path, &size) == 0 ? path : NULL;
}

static long long read_s(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return now.tv_sec;
}

/* CLOCK_MONOTONIC is the wall clock less the time of the boot. For the library's clock, see src/base/os/system. */
struct boot_clocks system_boot_clocks(void)
{
    return (struct boot_clocks){.awake_s = read_s(CLOCK_UPTIME_RAW),
                                .whole_s = read_s(CLOCK_MONOTONIC),
                                .leases_s = read_s(CLOCK_MONOTONIC_RAW)};
}
