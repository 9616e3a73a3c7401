/* SPDX-License-Identifier: MIT */
/*
 * flock(2), with one file per name in the directory of the URL "file:///folder". It works on one machine and has no
 * lease or fence. The kernel wakes the next waiter.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "agent.h"

struct owner {
    int fd;
};

static const char *folder;

static const char *version(void)
{
    static struct utsname of;

    uname(&of);
    return of.release;
}

static void open_client(const char *url)
{
    if (strncmp(url, "file://", 7) != 0)
        agent_fail("URL", url);
    folder = strdup(url + 7);
}

static owner *owner_new(const char *name)
{
    owner *o = calloc(1, sizeof *o);
    char   path[1024];
    int    used = snprintf(path, sizeof path, "%s/", folder);

    for (size_t i = 0; name[i] != '\0' && used < (int)sizeof path - 1; i++)
        path[used++] = name[i] == '/' ? '_' : name[i];
    path[used] = '\0';
    o->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (o->fd < 0)
        agent_fail(path, strerror(errno));
    return o;
}

static void acquire(owner *o)
{
    if (flock(o->fd, LOCK_EX) != 0)
        agent_fail("flock", strerror(errno));
}

static void release(owner *o)
{
    flock(o->fd, LOCK_UN);
}

static void owner_free(owner *o)
{
    close(o->fd);
    free(o);
}

const library agent_library = {version, open_client, owner_new, acquire, release, owner_free, false};
