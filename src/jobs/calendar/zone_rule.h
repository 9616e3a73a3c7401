/* SPDX-License-Identifier: MIT */
/* A POSIX time zone rule, such as "CET-1CEST,M3.5.0,M10.5.0/3". Offsets are seconds east of Greenwich. */
#ifndef HF_BASE_ZONE_RULE_H
#define HF_BASE_ZONE_RULE_H

#include <stdbool.h>
#include <stdint.h>

typedef struct hf__zone_change {
    char form; /* 'M': a weekday of a month; 'J': a day of the year without February 29; 0: with it */
    int  month, week, day;
    int  time_s;
} hf__zone_change;

typedef struct hf__zone_rule {
    int             standard_s, summer_s; /* equal: the clock never changes */
    hf__zone_change begin, end;           /* of summer time */
} hf__zone_rule;

bool hf__zone_rule_parse(hf__zone_rule *rule, const char *text);

/* Parses an offset of ISO 8601: "+02", "+05:30" or "-0800". */
bool hf__zone_rule_parse_offset(hf__zone_rule *rule, const char *text);

int hf__zone_rule_offset_s(const hf__zone_rule *rule, int64_t utc_s);

#endif
