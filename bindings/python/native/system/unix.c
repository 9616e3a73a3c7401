/* SPDX-License-Identifier: MIT */
/* Linux and macOS. See ../system.h. */
#define _GNU_SOURCE 1 /* NOLINT: the C library asks for this name, here for pthread_setname_np() */
#include "../system.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#ifdef LINUX_VARIANT
#include <sys/eventfd.h>
#endif

/* ------------------------------------------------------------------ clocks ------------------------------------ */

#ifdef __APPLE__
#define STEADY_CLOCK CLOCK_UPTIME_RAW /* its CLOCK_MONOTONIC has only microseconds, and runs while the Mac sleeps */
#else
#define STEADY_CLOCK CLOCK_MONOTONIC
#endif

static int64_t read_ns(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

int64_t steady_ns(void)
{
    return read_ns(STEADY_CLOCK);
}

int64_t real_ms(void)
{
    return read_ns(CLOCK_REALTIME) / 1000000;
}

/* ------------------------------------------------------------------ threads ----------------------------------- */

bool start_thread(void *(*run)(void *), void *arg)
{
    sigset_t  all, before;
    pthread_t thread;
    int       result;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    result = pthread_create(&thread, NULL, run, arg);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (result == 0)
        pthread_detach(thread);
    return result == 0;
}

void name_this_thread(const char *name)
{
#ifdef __APPLE__
    pthread_setname_np(name);
#else
    pthread_setname_np(pthread_self(), name);
#endif
}

/* ------------------------------------------------------------------ events ------------------------------------ */

static struct timespec real_time_after(int64_t wait_ms)
{
    int64_t until_ms = real_ms() + wait_ms;

    return (struct timespec){.tv_sec = until_ms / 1000, .tv_nsec = until_ms % 1000 * 1000000};
}

#ifdef LINUX_VARIANT /* A signal ends the wait for a semaphore, but not that for a condition variable. */

void event_init(event *e)
{
    sem_init(&e->posts, 0, 0);
}

void event_set(event *e)
{
    sem_post(&e->posts);
}

bool event_take(event *e, int64_t wait_ms)
{
    struct timespec until = real_time_after(wait_ms);

    if (sem_timedwait(&e->posts, &until) != 0)
        return false;
    while (sem_trywait(&e->posts) == 0)
        continue;
    return true;
}

#else /* macOS has no unnamed semaphores. At most two threads sleep on events, so all share one condition variable. */

static pthread_mutex_t events_mutex = PTHREAD_MUTEX_INITIALIZER; /* no other lock is taken under it */
static pthread_cond_t  events_changed = PTHREAD_COND_INITIALIZER;

void event_init(event *e)
{
    e->is_set = false;
}

void event_set(event *e)
{
    pthread_mutex_lock(&events_mutex);
    e->is_set = true;
    pthread_cond_broadcast(&events_changed);
    pthread_mutex_unlock(&events_mutex);
}

bool event_take(event *e, int64_t wait_ms)
{
    struct timespec until = real_time_after(wait_ms);
    bool            was_set;

    pthread_mutex_lock(&events_mutex);
    while (!e->is_set && pthread_cond_timedwait(&events_changed, &events_mutex, &until) == 0)
        continue;
    was_set = e->is_set;
    e->is_set = false;
    pthread_mutex_unlock(&events_mutex);
    return was_set;
}

#endif

/* A forked child lacks the threads that were using the events. */
static void reset_events(void)
{
#ifndef LINUX_VARIANT
    pthread_mutex_init(&events_mutex, NULL);
    pthread_cond_init(&events_changed, NULL);
#endif
}

bool system_start(void (*in_child)(void))
{
    return pthread_atfork(NULL, NULL, reset_events) == 0 && pthread_atfork(NULL, NULL, in_child) == 0;
}

/* ------------------------------------------------------------------ descriptors ------------------------------- */

int descriptor_copy(int fd)
{
    return fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

void descriptor_close(int fd)
{
    close(fd);
}

bool notice_open(notice *n)
{
#ifdef LINUX_VARIANT
    n->fd = n->write_fd = eventfd(0, EFD_CLOEXEC);
    return n->fd >= 0;
#else
    int ends[2];

    if (pipe(ends) != 0)
        return false;
    fcntl(ends[0], F_SETFD, FD_CLOEXEC);
    fcntl(ends[1], F_SETFD, FD_CLOEXEC);
    *n = (notice){.fd = ends[0], .write_fd = ends[1]};
    return true;
#endif
}

/* An eventfd takes exactly eight bytes. The write cannot block or raise SIGPIPE, since the notice has both ends. */
void notice_give(const notice *n)
{
    const uint64_t one = 1;
    ssize_t        written = write(n->write_fd, &one, sizeof one);

    (void)written;
}

void notice_close(const notice *n)
{
    if (n->write_fd != n->fd)
        close(n->write_fd);
    close(n->fd);
}
