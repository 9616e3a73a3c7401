/* SPDX-License-Identifier: MIT */
/* ppoll() and epoll. */
#include "base/os/poll.h"

#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/os/time.h"

struct hf__poll_set {
    int fd;
};

int hf__poll(struct pollfd *fds, size_t count, int64_t wait_us)
{
    const struct timespec wait = hf__timespec(wait_us);

    return ppoll(fds, count, wait_us == HF_NEVER_US ? NULL : &wait, NULL);
}

hf__poll_set *hf__poll_set_new(void)
{
    hf__poll_set *set = malloc(sizeof *set);

    if (set == NULL)
        return NULL;
    set->fd = epoll_create1(EPOLL_CLOEXEC);
    if (set->fd >= 0)
        return set;
    free(set);
    return NULL;
}

void hf__poll_set_free(hf__poll_set *set)
{
    if (set != NULL)
        close(set->fd);
    free(set);
}

bool hf__poll_set_add(hf__poll_set *set, int fd, bool input, uint64_t tag)
{
    struct epoll_event event = {.events = input ? EPOLLIN : 0, .data.u64 = tag};

    return epoll_ctl(set->fd, EPOLL_CTL_ADD, fd, &event) == 0;
}

/* close() alone would leave the descriptor in the set while a forked child has a copy. */
void hf__poll_set_remove(hf__poll_set *set, int fd)
{
    epoll_ctl(set->fd, EPOLL_CTL_DEL, fd, NULL);
}

int hf__poll_set_fd(const hf__poll_set *set)
{
    return set->fd;
}

size_t hf__poll_set_wait(hf__poll_set *set, uint64_t tags[HF__POLL_SET_TAGS])
{
    struct epoll_event events[HF__POLL_SET_TAGS];
    int                count = epoll_wait(set->fd, events, HF__POLL_SET_TAGS, -1);

    for (int i = 0; i < count; i++)
        tags[i] = events[i].data.u64;
    return count > 0 ? (size_t)count : 0;
}
