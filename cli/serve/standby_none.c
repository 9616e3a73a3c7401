/* SPDX-License-Identifier: MIT */
/* Stands in for standby.c on other systems than Linux. */
#include "serve/standby.h"

bool standby_open(const int *fds, size_t count)
{
    (void)fds, (void)count;
    return false;
}

void standby_arm(int64_t until_us)
{
    (void)until_us;
}

void standby_disarm(void)
{
}

void standby_wait(void)
{
}
