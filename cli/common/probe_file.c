/* SPDX-License-Identifier: MIT */
/* The words have one length, so that one write replaces the last. */
#include "common/probe_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/log.h"

#define LINE_LENGTH 11

static const char lines[][LINE_LENGTH + 1] = {
    [PROBE_CONNECTING] = "connecting\n", [PROBE_WAITING] = "waiting   \n", [PROBE_RUNNING] = "running   \n"};

static enum probe_state read_state(int fd)
{
    char line[LINE_LENGTH + 1];

    if (pread(fd, line, sizeof(line), 0) == LINE_LENGTH)
        for (enum probe_state state = PROBE_CONNECTING; state <= PROBE_RUNNING; state++)
            if (memcmp(line, lines[state], LINE_LENGTH) == 0)
                return (enum probe_state)state;
    return PROBE_GONE;
}

/* Returns why the file cannot be used, or NULL. */
static const char *take(int fd)
{
    struct stat info;

    if (fd < 0 || fstat(fd, &info) != 0)
        return strerror(errno);
    if (!S_ISREG(info.st_mode) || (info.st_size > 0 && read_state(fd) == PROBE_GONE))
        return "it has other contents; name a new file";
    if (fcntl(fd, F_SETLK, &(struct flock){.l_type = F_WRLCK}) != 0)
        return errno == EAGAIN || errno == EACCES ? "another holdfast uses it; give each its own" : strerror(errno);
    return pwrite(fd, lines[PROBE_CONNECTING], LINE_LENGTH, 0) == LINE_LENGTH ? NULL : strerror(errno);
}

int probe_file_create(const char *path)
{
    int         fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY, 0644);
    const char *reason = take(fd);

    if (reason == NULL)
        return fd;
    log_message("cannot use the probe file %s: %s", path, reason);
    if (fd >= 0)
        close(fd);
    return -1;
}

void probe_file_write(int fd, enum probe_state state)
{
    if (fd >= 0 && pwrite(fd, lines[state], LINE_LENGTH, 0) != LINE_LENGTH)
        log_errno("cannot write the probe file");
}

void probe_file_set_deadline(int fd, int64_t deadline_us)
{
    if (fd < 0)
        return;
    fcntl(fd, F_SETLK, &(struct flock){.l_type = F_WRLCK, .l_len = deadline_us / 1000});
    fcntl(fd, F_SETLK, &(struct flock){.l_type = F_UNLCK, .l_start = deadline_us / 1000});
}

static bool is_locked(int fd, struct flock *lock)
{
    *lock = (struct flock){.l_type = F_RDLCK};
    return fcntl(fd, F_GETLK, lock) == 0 && lock->l_type != F_UNLCK;
}

enum probe_state probe_file_read(const char *path)
{
    struct flock lock;
    int          fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    int64_t      now_ms = clock_now_us() / 1000;

    if (fd < 0)
        return PROBE_GONE;
    enum probe_state state = PROBE_GONE;
    if (is_locked(fd, &lock))
        state = read_state(fd);
    /* The command may have started since the first look, with a new deadline. */
    if (state == PROBE_RUNNING && is_locked(fd, &lock) && lock.l_len != 0 && lock.l_len <= now_ms)
        state = PROBE_EXPIRED;
    close(fd);
    return state;
}
