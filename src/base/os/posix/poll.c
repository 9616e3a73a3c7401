/* SPDX-License-Identifier: MIT */
/* The thread that waits for a set polls a copy of it. A change wakes that thread, which then makes a new copy. */
#include "base/os/poll.h"

#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/os/system.h"
#include "base/os/time.h"
#include "base/os/wakeup.h"

#define FIRST_CAPACITY 8
#define SHORT_COPY_WAIT_US (100 * HF_US_PER_MS) /* if there was no memory to copy all members */
#define EXAMINE_US (100 * HF_US_PER_MS)

typedef struct members {
    struct pollfd *fds;
    uint64_t      *tags;
    size_t         count, capacity;
} members;

struct hf__poll_set {
    pthread_mutex_t mutex; /* guards `current`; no other lock is taken under it */
    hf__wakeup      changed;
    members         current; /* the first is `changed` */

    /* Private to the thread that waits. */
    members copy;
    int64_t examine_us; /* when HF__POLL_SET_EXAMINE is due */
};

int hf__poll(struct pollfd *fds, size_t count, int64_t wait_us)
{
    int64_t wait_ms = wait_us > 0 ? (wait_us - 1) / HF_US_PER_MS + 1 : 0;

    return poll(fds, (nfds_t)count, wait_us == HF_NEVER_US ? -1 : (int)MIN(wait_ms, INT_MAX));
}

static bool reserve(members *list, size_t count)
{
    size_t         capacity = MAX(2 * count, FIRST_CAPACITY);
    struct pollfd *fds;
    uint64_t      *tags;

    if (count <= list->capacity)
        return true;
    fds = realloc(list->fds, capacity * sizeof *fds);
    if (fds == NULL)
        return false;
    list->fds = fds;
    tags = realloc(list->tags, capacity * sizeof *tags);
    if (tags == NULL)
        return false;
    list->tags = tags;
    list->capacity = capacity;
    return true;
}

hf__poll_set *hf__poll_set_new(void)
{
    hf__poll_set *set = calloc(1, sizeof *set);

    if (set == NULL)
        return NULL;
    pthread_mutex_init(&set->mutex, NULL);
    set->examine_us = HF_NEVER_US;
    if (hf__wakeup_open(&set->changed) && reserve(&set->copy, 1) && hf__poll_set_add(set, set->changed.fd, true, 0))
        return set;
    hf__poll_set_free(set);
    return NULL;
}

int hf__poll_set_fd(const hf__poll_set *set)
{
    (void)set;
    return -1;
}

void hf__poll_set_free(hf__poll_set *set)
{
    if (set == NULL)
        return;
    hf__wakeup_close(&set->changed);
    pthread_mutex_destroy(&set->mutex);
    free(set->current.fds);
    free(set->current.tags);
    free(set->copy.fds);
    free(set->copy.tags);
    free(set);
}

bool hf__poll_set_add(hf__poll_set *set, int fd, bool input, uint64_t tag)
{
    members *list = &set->current;
    bool     added;

    pthread_mutex_lock(&set->mutex);
    added = reserve(list, list->count + 1);
    if (added) {
        list->fds[list->count] = (struct pollfd){.fd = fd, .events = input ? POLLIN : 0};
        list->tags[list->count++] = tag;
        hf__wakeup_set(&set->changed);
    }
    pthread_mutex_unlock(&set->mutex);
    return added;
}

void hf__poll_set_remove(hf__poll_set *set, int fd)
{
    members *list = &set->current;

    pthread_mutex_lock(&set->mutex);
    for (size_t i = 1; i < list->count; i++) {
        if (list->fds[i].fd != fd)
            continue;
        list->fds[i] = list->fds[--list->count];
        list->tags[i] = list->tags[list->count];
        hf__wakeup_set(&set->changed);
    }
    pthread_mutex_unlock(&set->mutex);
}

/* Returns false if only the first members fit. */
static bool copy_members(hf__poll_set *set)
{
    members *copy = &set->copy;
    bool     whole;

    pthread_mutex_lock(&set->mutex);
    hf__wakeup_clear(&set->changed);
    whole = reserve(copy, set->current.count);
    copy->count = MIN(set->current.count, copy->capacity);
    memcpy(copy->fds, set->current.fds, copy->count * sizeof *copy->fds);
    memcpy(copy->tags, set->current.tags, copy->count * sizeof *copy->tags);
    pthread_mutex_unlock(&set->mutex);
    return whole;
}

static bool has_member_without_input(const members *list)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->fds[i].events == 0)
            return true;
    return false;
}

/* Returns the time until HF__POLL_SET_EXAMINE is due. Other events do not postpone it. */
static int64_t plan_examination(hf__poll_set *set)
{
    int64_t now_us = hf__os_now_us();

    set->examine_us = has_member_without_input(&set->copy) ? MIN(set->examine_us, now_us + EXAMINE_US) : HF_NEVER_US;
    return set->examine_us == HF_NEVER_US ? HF_NEVER_US : set->examine_us - now_us;
}

size_t hf__poll_set_wait(hf__poll_set *set, uint64_t tags[HF__POLL_SET_TAGS])
{
    const members *copy = &set->copy;
    int64_t        limit_us = copy_members(set) ? HF_NEVER_US : SHORT_COPY_WAIT_US;
    int64_t        due_us = plan_examination(set);
    bool           has_events = hf__poll(copy->fds, copy->count, MIN(limit_us, due_us)) > 0;
    size_t         count = 0;

    if (hf__os_now_us() >= set->examine_us) {
        set->examine_us = HF_NEVER_US;
        tags[count++] = HF__POLL_SET_EXAMINE;
    }
    for (size_t i = 1; has_events && i < copy->count && count < HF__POLL_SET_TAGS; i++)
        if (copy->fds[i].revents != 0)
            tags[count++] = copy->tags[i];
    return count;
}
