/* SPDX-License-Identifier: MIT */
/* See host.h. */
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include "serve/host.h"

static int   wake[2]; /* a pipe */
static pid_t parent;

bool host_reads_a_terminal(void)
{
    return isatty(STDIN_FILENO);
}

static void do_nothing(int number)
{
    (void)number;
}

/* On macOS the system's own threads would take a SIGPIPE that ours block. Unlike SIG_IGN, a handler ends at exec. */
void host_ignore_signals(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGPIPE, SIGTSTP};
    sigset_t         set;

    sigemptyset(&set);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        sigaddset(&set, numbers[i]);
    sigprocmask(SIG_BLOCK, &set, NULL);
    sigaction(SIGPIPE, &(struct sigaction){.sa_handler = do_nothing}, NULL);
}

bool host_prepare(void)
{
    if (!isatty(STDOUT_FILENO))
        fcntl(STDOUT_FILENO, F_SETFL, fcntl(STDOUT_FILENO, F_GETFL) | O_NONBLOCK);
    if (pipe(wake) != 0)
        return false;
    for (int i = 0; i < 2; i++) {
        fcntl(wake[i], F_SETFL, O_NONBLOCK);
        fcntl(wake[i], F_SETFD, FD_CLOEXEC);
    }
    return true;
}

int64_t host_now_us(void)
{
    struct timespec now;

    clock_gettime(AGENT_CLOCK, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

int64_t host_wall_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

struct host_events host_wait(struct host_events wanted, int client_fd, int timeout_ms)
{
    enum { INPUT, OUTPUT, WAKE, CLIENT, FDS };
    struct pollfd fds[FDS] = {
        [INPUT] = {wanted.input ? STDIN_FILENO : -1, POLLIN, 0},
        [OUTPUT] = {wanted.output ? STDOUT_FILENO : -1, POLLOUT, 0},
        [WAKE] = {wake[0], POLLIN, 0},
        [CLIENT] = {wanted.client ? client_fd : -1, POLLIN, 0},
    };
    char wakes[256];

    poll(fds, FDS, timeout_ms);
    while (fds[WAKE].revents != 0 && read(wake[0], wakes, sizeof(wakes)) > 0)
        continue;
    return (struct host_events){.input = fds[INPUT].revents != 0, .client = fds[CLIENT].revents != 0};
}

void host_wake(void)
{
    ssize_t written = write(wake[1], "", 1);

    (void)written; /* a full pipe wakes the loop too */
}

ssize_t host_read(void *bytes, size_t size)
{
    return read(STDIN_FILENO, bytes, size);
}

ssize_t host_write(const void *bytes, size_t count)
{
    return write(STDOUT_FILENO, bytes, count);
}

/* The kernel has them already. */
bool host_finish_writing(void)
{
    return false;
}

/* The descriptor stays taken, or the store's next connection would get its number. */
void host_hang_up(void)
{
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC);

    if (null < 0)
        return;
    dup2(null, STDOUT_FILENO);
    close(null);
}

/* A parent outside of this pid namespace has the number 0. */
bool host_watch_parent(int64_t pid)
{
    parent = getppid();
    return pid != 0 && pid == parent;
}

bool host_parent_has_died(void)
{
    return getppid() != parent;
}
