/* SPDX-License-Identifier: MIT */
/* See io.h. */
#include "stores/sql/mysql/io.h"

#include <errno.h>
#include <poll.h>
#include <time.h>

#include "base/os/poll.h"
#include "base/time/clock.h"

static bool pipe_pending(void)
{
    sigset_t pending;

    sigpending(&pending);
    return sigismember(&pending, SIGPIPE) == 1;
}

void hf__my_io_begin(hf__my_io *guard)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGPIPE);
    guard->guards = !pipe_pending();
    if (guard->guards)
        pthread_sigmask(SIG_BLOCK, &set, &guard->old);
}

/* Consumes the SIGPIPE that a write to a dead server has raised. */
void hf__my_io_end(const hf__my_io *guard)
{
    const struct timespec now = {0};
    sigset_t              set;

    if (!guard->guards)
        return;
    sigemptyset(&set);
    sigaddset(&set, SIGPIPE);
    if (pipe_pending())
        while (sigtimedwait(&set, NULL, &now) < 0 && errno == EINTR)
            continue;
    pthread_sigmask(SIG_SETMASK, &guard->old, NULL);
}

int hf__my_wait(const hf__my_conn *conn, int wanted, int64_t deadline_us)
{
    struct pollfd fds[2] = {{.fd = mysql_get_socket(conn->mysql)}, {.fd = conn->stop_fd, .events = POLLIN}};
    nfds_t        count = conn->stop_fd > 0 ? 2 : 1;
    int           ready;

    fds[0].events = (short)((wanted & MYSQL_WAIT_READ ? POLLIN : 0) | (wanted & MYSQL_WAIT_WRITE ? POLLOUT : 0) |
                            (wanted & MYSQL_WAIT_EXCEPT ? POLLPRI : 0));
    do {
        int64_t left_us = deadline_us - hf__now_us();
        if (left_us <= 0)
            return 0;
        ready = hf__poll(fds, count, left_us);
    } while (ready == 0 || (ready < 0 && errno == EINTR));
    if (ready < 0 || (count == 2 && fds[1].revents != 0))
        return 0;
    if (fds[0].revents & (POLLHUP | POLLERR | POLLNVAL))
        return wanted & ~MYSQL_WAIT_TIMEOUT;
    return (fds[0].revents & POLLIN ? MYSQL_WAIT_READ : 0) | (fds[0].revents & POLLOUT ? MYSQL_WAIT_WRITE : 0) |
           (fds[0].revents & POLLPRI ? MYSQL_WAIT_EXCEPT : 0);
}

int hf__my_wait_in_call(hf__my_conn *conn, int wanted, int64_t deadline_us)
{
    int ready = conn->wait != NULL ? conn->wait(conn, wanted, deadline_us) : hf__my_wait(conn, wanted, deadline_us);

    conn->in_step = conn->in_step && ready != 0;
    return ready;
}
