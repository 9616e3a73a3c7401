/* SPDX-License-Identifier: MIT */
/* A fork guard is one page that the kernel zeroes in the child, and the number of forks that led to its process. */
#include "base/threads/fork.h"

#include <pthread.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/system.h"

struct hf__fork_guard {
    volatile unsigned long generation;
};

static pthread_once_t once = PTHREAD_ONCE_INIT;
static bool           has_handler;
static unsigned long  generation = 1; /* changes only in a child that still has one thread */

static void in_child(void)
{
    generation++;
}

static void add_handler(void)
{
    has_handler = pthread_atfork(NULL, NULL, in_child) == 0;
}

hf__fork_guard *hf__fork_guard_new(void)
{
    size_t          size = (size_t)sysconf(_SC_PAGESIZE);
    hf__fork_guard *guard = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    if (guard == MAP_FAILED)
        return NULL;
    pthread_once(&once, add_handler);
    if (!hf__os_wipe_on_fork(guard, size) && !has_handler) {
        munmap(guard, size);
        return NULL;
    }
    guard->generation = generation;
    return guard;
}

void hf__fork_guard_free(hf__fork_guard *guard)
{
    if (guard != NULL)
        munmap(guard, (size_t)sysconf(_SC_PAGESIZE));
}

bool hf__forked(const hf__fork_guard *guard)
{
    return guard->generation != generation;
}

hf__inherited_fd hf__inherited_fd_of(int fd)
{
    struct stat st;

    if (fstat(fd, &st) != 0)
        return (hf__inherited_fd){.is_open = false};
    return (hf__inherited_fd){.is_open = true, .fd = fd, .device = st.st_dev, .inode = st.st_ino};
}

void hf__inherited_fd_close(hf__inherited_fd *inherited)
{
    hf__inherited_fd now = hf__inherited_fd_of(inherited->fd);

    if (inherited->is_open && now.is_open && now.device == inherited->device && now.inode == inherited->inode)
        close(inherited->fd);
    inherited->is_open = false;
}
