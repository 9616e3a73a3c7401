/* SPDX-License-Identifier: MIT */
/* See version.h. */
#include "stores/etcd/admin/version.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"

typedef struct defect {
    unsigned    fixes[3]; /* the first patch releases of 3.4, 3.5 and 3.6 without it */
    bool        needs_cluster;
    int         severity;
    const char *text;
} defect;

static const defect defects[] = {
    {.fixes = {31, 13, 0},
     .needs_cluster = true,
     .severity = HF_DANGER,
     .text = "after its disk or process stalls, a former leader revokes live leases, which admits a second holder; "
             "upgrade to 3.4.31, 3.5.13 or later, and check fences"},
    /* This is no danger, because each grant and renewal reads its key after the keepalive. */
    {.fixes = {38, 23, 5},
     .severity = HF_NOTABLE,
     .text = "it may confirm the renewal of a revoked lease, which Holdfast notices, but other clients may not; "
             "upgrade to 3.4.38, 3.5.23, 3.6.5 or later"},
    {.fixes = {42, 28, 9},
     .needs_cluster = true,
     .severity = HF_NOTABLE,
     .text = "a member that was paused may answer a read with old data; upgrade to 3.4.42, 3.5.28, 3.6.9 or later"},
};

static bool predates(const char *version, const unsigned fixes[3])
{
    char         *end;
    unsigned long minor;

    if (strncmp(version, "3.", 2) != 0)
        return false;
    minor = strtoul(version + 2, &end, 10);
    return *end == '.' && (minor < 4 || (minor <= 6 && strtoul(end + 1, nullptr, 10) < fixes[minor - 4]));
}

void hf__etcd_report_version(hf__findings *findings, const char *host, const char *version, bool is_cluster)
{
    bool is_fine = true;

    for (const defect *each = defects; each < defects + COUNT(defects); each++) {
        if ((each->needs_cluster && !is_cluster) || !predates(version, each->fixes))
            continue;
        hf__report(findings, each->severity, "version", "%s runs etcd %s: %s", host, version, each->text);
        is_fine = false;
    }
    if (is_fine)
        hf__report(findings, HF_FINE, "version", "%s runs etcd %s", host, version);
}
