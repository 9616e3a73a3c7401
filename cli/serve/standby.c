/* SPDX-License-Identifier: MIT */
/* See standby.h. The descriptors are in an inner epoll set, so that one call arms them all. */
#include "serve/standby.h"

#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

static int     outer, inner, timer;
static int64_t timer_us;

static bool watch(int set, int operation, int fd, uint32_t events)
{
    return epoll_ctl(set, operation, fd, &(struct epoll_event){.events = events}) == 0;
}

bool standby_open(const int *fds, size_t count)
{
    outer = epoll_create1(EPOLL_CLOEXEC);
    inner = epoll_create1(EPOLL_CLOEXEC);
    timer = timerfd_create(AGENT_CLOCK, TFD_CLOEXEC);
    bool works = watch(outer, EPOLL_CTL_ADD, inner, 0) && watch(inner, EPOLL_CTL_ADD, timer, EPOLLIN);

    for (size_t i = 0; works && i < count; i++)
        works = watch(inner, EPOLL_CTL_ADD, fds[i], EPOLLIN);
    if (works)
        return true;
    close(outer);
    close(inner);
    close(timer);
    return false;
}

void standby_arm(int64_t until_us)
{
    struct itimerspec when = {.it_value = {until_us / 1000000, until_us % 1000000 * 1000}};

    if (until_us != timer_us)
        timerfd_settime(timer, TFD_TIMER_ABSTIME, &when, NULL);
    timer_us = until_us;
    watch(outer, EPOLL_CTL_MOD, inner, EPOLLIN);
}

void standby_disarm(void)
{
    watch(outer, EPOLL_CTL_MOD, inner, 0);
}

void standby_wait(void)
{
    struct epoll_event event;

    epoll_wait(outer, &event, 1, -1);
}
