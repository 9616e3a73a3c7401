/* SPDX-License-Identifier: MIT */
/* See lifeline.h. */
#include "run/guardian/lifeline.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

bool lifeline_open(struct lifeline *lifeline)
{
    if (pipe2(lifeline->ends, O_CLOEXEC) != 0)
        return false;
    for (int i = 0; i < 2; i++) {
        fcntl(lifeline->ends[i], F_SETSIG, SIGKILL);
        fcntl(lifeline->ends[i], F_SETFL, O_ASYNC);
    }
    return true;
}

void lifeline_tie(const struct lifeline *lifeline, pid_t group)
{
    for (int i = 0; i < 2; i++)
        fcntl(lifeline->ends[i], F_SETOWN, -group);
}

void lifeline_close(struct lifeline *lifeline)
{
    if (lifeline->ends[1] == 0)
        return;
    lifeline_tie(lifeline, 0);
    close(lifeline->ends[0]);
    close(lifeline->ends[1]);
    *lifeline = (struct lifeline){0};
}
