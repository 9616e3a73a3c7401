/* SPDX-License-Identifier: MIT */
/* Finding a zone, and reading its TZif file (RFC 8536, version 2 or later). */
#include "jobs/calendar/zone.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/name.h"
#include "base/os/files.h"
#include "base/os/system.h"
#include "base/time/date.h"

#define HOST_ZONE "/etc/localtime"
#define ZONE_DIRECTORY "/usr/share/zoneinfo"
#define FILE_MAX 262144
#define HEADER_SIZE 44
#define TYPE_SIZE 6
#define DAY_MS (HF_DAY_S * 1000)

enum count { UT_FLAGS, STANDARD_FLAGS, LEAPS, TIMES, TYPES, CHARACTERS };

static uint64_t big_endian(const unsigned char *bytes, size_t len)
{
    uint64_t value = 0;

    for (size_t i = 0; i < len; i++)
        value = value << 8 | bytes[i];
    return value;
}

static uint64_t count_of(const unsigned char *header, enum count which)
{
    return big_endian(header + 20 + 4 * (size_t)which, 4);
}

/* Returns the size of a header with its data, or 0 if the `len` bytes do not hold them. */
static size_t block_size(const unsigned char *header, size_t len, size_t time_size)
{
    uint64_t size;

    if (len < HEADER_SIZE || memcmp(header, "TZif", 4) != 0)
        return 0;
    size = HEADER_SIZE + count_of(header, TIMES) * (time_size + 1) + count_of(header, TYPES) * TYPE_SIZE +
           count_of(header, CHARACTERS) + count_of(header, LEAPS) * (time_size + 4) + count_of(header, STANDARD_FLAGS) +
           count_of(header, UT_FLAGS);
    return size <= len ? (size_t)size : 0;
}

static int type_offset_s(const hf__zone *zone, size_t type)
{
    return (int32_t)big_endian(zone->types + type * TYPE_SIZE, 4);
}

static int offset_after_s(const hf__zone *zone, size_t transitions)
{
    return type_offset_s(zone, transitions > 0 ? zone->type_indexes[transitions - 1] : 0);
}

static bool types_are_valid(const hf__zone *zone, uint64_t types)
{
    for (size_t i = 0; i < zone->count; i++)
        if (zone->type_indexes[i] >= types)
            return false;
    for (size_t i = 0; i < types; i++)
        if (llabs(type_offset_s(zone, i)) >= HF_DAY_S)
            return false;
    return types > 0;
}

static bool parse_footer(hf__zone *zone, char *footer, size_t len)
{
    char *end = len >= 2 && footer[0] == '\n' ? memchr(footer + 1, '\n', len - 1) : NULL;

    if (end == NULL)
        return false;
    *end = '\0';
    zone->rule.standard_s = zone->rule.summer_s = offset_after_s(zone, zone->count);
    return footer[1] == '\0' || hf__zone_rule_parse(&zone->rule, footer + 1);
}

/* The block with 32-bit times is skipped. A file with leap seconds does not count in POSIX time, and is refused. */
static bool parse_file(hf__zone *zone, size_t len)
{
    size_t         skipped = block_size(zone->file, len, 4);
    unsigned char *header = zone->file + skipped;
    size_t         size = block_size(header, len - skipped, 8);

    if (skipped == 0 || size == 0 || count_of(header, LEAPS) > 0)
        return false;
    zone->count = (size_t)count_of(header, TIMES);
    zone->times = header + HEADER_SIZE;
    zone->type_indexes = zone->times + 8 * zone->count;
    zone->types = zone->type_indexes + zone->count;
    return types_are_valid(zone, count_of(header, TYPES)) &&
           parse_footer(zone, (char *)header + size, len - skipped - size);
}

/* This and the next three functions return 0 or an errno value. */
static int read_file(hf__zone *zone, int fd)
{
    struct stat info;
    ssize_t     len;

    if (fstat(fd, &info) != 0 || !S_ISREG(info.st_mode) || info.st_size < HEADER_SIZE || info.st_size > FILE_MAX)
        return EINVAL;
    zone->file = malloc((size_t)info.st_size);
    if (zone->file == NULL)
        return ENOMEM;
    len = read(fd, zone->file, (size_t)info.st_size);
    if (len < 0)
        return errno;
    return parse_file(zone, (size_t)len) ? 0 : EINVAL;
}

static int load_path(hf__zone *zone, const char *path)
{
    int fd = hf__os_open_file(path);
    int error;

    if (fd < 0)
        return errno;
    error = read_file(zone, fd);
    close(fd);
    return error;
}

static int load_copy(hf__zone *zone, const unsigned char *bytes, size_t size)
{
    zone->file = malloc(size);
    if (zone->file == NULL)
        return ENOMEM;
    memcpy(zone->file, bytes, size);
    return parse_file(zone, size) ? 0 : EINVAL;
}

static int load_name(hf__zone *zone, const char *name)
{
    static const char *const utc[] = {"UTC", "Etc/UTC", "GMT", "Z"};
    const char              *directory = hf__os_trusted_env("TZDIR");
    char                     path[PATH_MAX];
    size_t                   size;

    for (size_t i = 0; i < sizeof utc / sizeof utc[0]; i++)
        if (strcasecmp(name, utc[i]) == 0)
            return 0;
    if (name[0] == '/')
        return load_path(zone, name);
    if (directory == NULL || directory[0] == '\0') {
        const unsigned char *built_in = hf__os_built_in_zone(name, &size);
        if (built_in != NULL)
            return load_copy(zone, built_in, size);
        directory = ZONE_DIRECTORY;
    }
    if (snprintf(path, sizeof path, "%s/%s", directory, name) >= (int)sizeof path)
        return ENAMETOOLONG;
    return load_path(zone, path);
}

static int report(int error, const char *name, const char *source, hf_error *err)
{
    char shown[100];

    if (error == 0)
        return HF_OK;
    hf__name_show(name, strlen(name), shown, sizeof shown);
    if (error == ENOENT || error == EINVAL)
        return hf__fail(err, HF_EINVALID,
                        "%s time zone \"%s\"%s; give UTC, an offset such as +05:30, or a name such as Europe/Berlin%s",
                        error == ENOENT ? "unknown" : "unusable", shown, source, hf__os_zone_source);
    return hf__fail_sys(err, error == ENOMEM || error == EMFILE || error == ENFILE ? HF_EEXHAUSTED : HF_EINVALID, error,
                        "cannot read the time zone \"%s\"%s", shown, source);
}

/* As in the C library, an empty $TZ and a host without a zone mean UTC. On Windows, both mean the system's zone. */
static int load_local(hf__zone *zone, const char *tz, const char *source, hf_error *err)
{
    const char *name = tz != NULL ? tz + (tz[0] == ':') : HOST_ZONE;
    int         error = name[0] == '\0' || strcmp(name, HOST_ZONE) == 0 ? hf__os_read_system_zone(&zone->system) : 0;

    if (error != 0 || zone->system != NULL)
        return report(error, "local", " of this system", err);
    error = name[0] != '\0' ? load_name(zone, name) : 0;
    if (error == ENOENT && (strcmp(name, HOST_ZONE) == 0 || hf__zone_rule_parse(&zone->rule, name)))
        return HF_OK;
    return report(error, name, tz != NULL ? source : "", err);
}

/* A rule needs its dates here. "UTC+2" is two hours west to POSIX, but east to most people. */
int hf__zone_load(hf__zone *zone, const char *name, hf_error *err)
{
    hf__zone_rule rule;

    *zone = (hf__zone){0};
    if (name == NULL || strcasecmp(name, "local") == 0)
        return load_local(zone, hf__os_trusted_env("TZ"), " in $TZ", err);
    if (strchr(name, ',') != NULL ? hf__zone_rule_parse(&rule, name) : hf__zone_rule_parse_offset(&rule, name)) {
        zone->rule = rule;
        return HF_OK;
    }
    return report(load_name(zone, name), name, "", err);
}

const char *hf__zone_of_cron(void)
{
    const char *cron_tz = hf__os_trusted_env("CRON_TZ");

    return cron_tz != NULL && cron_tz[0] != '\0' ? cron_tz : NULL;
}

int hf__zone_load_for_job(hf__zone *zone, const char *name, hf_error *err)
{
    const char *cron_tz = name == NULL ? hf__zone_of_cron() : NULL;

    if (cron_tz == NULL)
        return hf__zone_load(zone, name, err);
    *zone = (hf__zone){0};
    return load_local(zone, cron_tz, " in $CRON_TZ", err);
}

void hf__zone_finish(hf__zone *zone)
{
    free(zone->file);
    free(zone->system);
}

static bool is_same_change(const hf__zone_change *a, const hf__zone_change *b)
{
    return a->form == b->form && a->month == b->month && a->week == b->week && a->day == b->day &&
           a->time_s == b->time_s;
}

static bool is_same_rule(const hf__zone_rule *a, const hf__zone_rule *b)
{
    return a->standard_s == b->standard_s && a->summer_s == b->summer_s && is_same_change(&a->begin, &b->begin) &&
           is_same_change(&a->end, &b->end);
}

bool hf__zone_equal(const hf__zone *a, const hf__zone *b)
{
    if (a->system != NULL || b->system != NULL || a->count != b->count || !is_same_rule(&a->rule, &b->rule))
        return false;
    for (size_t passed = 0; passed < a->count; passed++)
        if (offset_after_s(a, passed) != offset_after_s(b, passed))
            return false;
    return a->count == 0 || memcmp(a->times, b->times, 8 * a->count) == 0;
}

static int64_t offset_ms(const hf__zone *zone, int64_t utc_ms)
{
    int64_t utc_s = hf__floor_div(utc_ms, 1000);
    size_t  passed = zone->count;

    if (zone->system != NULL)
        return INT64_C(1000) * hf__os_system_zone_offset_s(zone->system, utc_s);
    while (passed > 0 && (int64_t)big_endian(zone->times + 8 * (passed - 1), 8) > utc_s)
        passed--;
    return INT64_C(1000) *
           (passed == zone->count ? hf__zone_rule_offset_s(&zone->rule, utc_s) : offset_after_s(zone, passed));
}

int64_t hf__zone_local_ms(const hf__zone *zone, int64_t utc_ms)
{
    return utc_ms + offset_ms(zone, utc_ms);
}

/* No zone changes its clock twice within two days. */
int64_t hf__zone_utc_ms(const hf__zone *zone, int64_t local_ms)
{
    int64_t by_old_ms = local_ms - offset_ms(zone, local_ms - DAY_MS);
    int64_t by_new_ms = local_ms - offset_ms(zone, local_ms + DAY_MS);

    if (hf__zone_local_ms(zone, by_old_ms) == local_ms)
        return by_old_ms;
    while (by_new_ms < by_old_ms) { /* the clock went forward, possibly over local_ms */
        int64_t middle_ms = by_new_ms + (by_old_ms - by_new_ms) / 2;
        if (hf__zone_local_ms(zone, middle_ms) >= local_ms)
            by_old_ms = middle_ms;
        else
            by_new_ms = middle_ms + 1;
    }
    return by_new_ms;
}
