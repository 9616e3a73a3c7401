/* SPDX-License-Identifier: MIT */
/* Gregorian dates from the year 1 on. gmtime() and timegm() would read the zone of the process. */
#ifndef HF_BASE_DATE_H
#define HF_BASE_DATE_H

#include <stdint.h>

#define HF_DAY_S INT64_C(86400)

typedef struct hf__date {
    int year, month, day; /* month and day count from 1 */
} hf__date;

/* Rounds towards minus infinity. The divisor is positive. */
static inline int64_t hf__floor_div(int64_t value, int64_t divisor)
{
    return value / divisor - (value % divisor < 0);
}

/* Days count from 1970-01-01. Month 13 is the next January. */
int64_t  hf__first_day(int year, int month);
hf__date hf__date_of(int64_t day);
int      hf__weekday(int64_t day); /* 0 is Sunday */

/* The seconds since 1970 of a time in UTC. */
int64_t hf__utc_seconds(hf__date date, int hour, int minute, int second);

#endif
