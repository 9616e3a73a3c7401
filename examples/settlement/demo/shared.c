/* SPDX-License-Identifier: MIT */

/* The shared state is a mapped file. It is updated only with atomics, so it stays consistent when a process dies. */
#include "demo/shared.h"

#include "support/die.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static size_t shared_size(uint32_t requests)
{
    return sizeof(struct shared_state) + requests;
}

static struct shared_state *shared_map(int fd, size_t size, const char *path)
{
    struct shared_state *shared = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (shared == MAP_FAILED)
        die("cannot map %s: %s", path, strerror(errno));
    close(fd);
    return shared;
}

struct shared_state *shared_create(const char *path, uint32_t requests)
{
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 || ftruncate(fd, (off_t)shared_size(requests)) != 0)
        die("cannot create %s: %s", path, strerror(errno));
    struct shared_state *shared = shared_map(fd, shared_size(requests), path);
    shared->requests = requests;
    return shared;
}

struct shared_state *shared_open(const char *path)
{
    struct stat status;
    int         fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &status) != 0)
        die("cannot open %s: %s", path, strerror(errno));
    return shared_map(fd, (size_t)status.st_size, path);
}

void shared_close(struct shared_state *shared)
{
    munmap(shared, shared_size(shared->requests));
}

int64_t shared_take(struct shared_state *shared)
{
    unsigned index = atomic_fetch_add(&shared->next, 1);
    return index < shared->requests ? (int64_t)index : -1;
}

void shared_reply(struct shared_state *shared, int64_t index, enum reply reply)
{
    atomic_store(&shared->replies[index], (unsigned char)reply);
    atomic_fetch_add(&shared->answered, 1);
}

int64_t shared_count(const struct shared_state *shared, enum reply reply)
{
    int64_t count = 0;
    for (uint32_t i = 0; i < shared->requests; i++)
        count += atomic_load(&shared->replies[i]) == reply;
    return count;
}
