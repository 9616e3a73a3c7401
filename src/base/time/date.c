/* SPDX-License-Identifier: MIT */
/* Converting between dates and day numbers. */
#include "base/time/date.h"

static int leap_years_through(int year)
{
    return year / 4 - year / 100 + year / 400;
}

int64_t hf__first_day(int year, int month)
{
    static const int before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};

    return (year - 1970) * INT64_C(365) + leap_years_through(month > 2 ? year : year - 1) - leap_years_through(1969) +
           before[month - 1];
}

hf__date hf__date_of(int64_t day)
{
    hf__date date = {.year = 1971 + (int)(day / 365), .month = 12};

    while (hf__first_day(date.year, 1) > day)
        date.year--;
    while (hf__first_day(date.year, date.month) > day)
        date.month--;
    date.day = 1 + (int)(day - hf__first_day(date.year, date.month));
    return date;
}

int hf__weekday(int64_t day)
{
    return (int)((day % 7 + 11) % 7);
}

int64_t hf__utc_seconds(hf__date date, int hour, int minute, int second)
{
    return (hf__first_day(date.year, date.month) + date.day - 1) * HF_DAY_S + (hour * 60 + minute) * 60 + second;
}
