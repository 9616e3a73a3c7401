/* SPDX-License-Identifier: MIT */
/* These systems have zone files, which jobs/calendar/zone.c reads. See zones.h. */
#include "base/os/zones.h"

const char hf__os_zone_source[] = ", which needs the package tzdata";

const unsigned char *hf__os_built_in_zone(const char *name, size_t *size)
{
    (void)name;
    *size = 0;
    return NULL;
}

int hf__os_read_system_zone(hf__system_zone **zone)
{
    *zone = NULL;
    return 0;
}

/* There is no zone to call it with. */
int hf__os_system_zone_offset_s(const hf__system_zone *zone, int64_t utc_s)
{
    (void)zone, (void)utc_s;
    return 0;
}
