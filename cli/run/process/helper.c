/* SPDX-License-Identifier: MIT */
/* Starts and ends helper processes. */
#include "run/process/helper.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static void become_helper(const char *name)
{
    sigset_t all;

    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    setpgid(0, 0);
    prctl(PR_SET_NAME, name);
}

pid_t helper_fork(const char *name, int *socket)
{
    int sockets[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, sockets) != 0)
        return -1;
    pid_t pid = fork();
    int   error = errno, own = pid == 0 ? 1 : 0;
    close(sockets[1 - own]);
    if (pid < 0) {
        close(sockets[own]);
        errno = error;
        return -1;
    }
    if (pid == 0)
        become_helper(name);
    *socket = sockets[own];
    return pid;
}

void helper_send(int socket, int value)
{
    send(socket, &value, sizeof(value), MSG_NOSIGNAL);
}

int helper_receive(int socket, int timeout_ms)
{
    struct pollfd readable = {socket, POLLIN, 0};
    int           value;

    while (poll(&readable, 1, timeout_ms) < 0 && errno == EINTR)
        ;
    return recv(socket, &value, sizeof(value), 0) == sizeof(value) ? value : -1;
}

void helper_end(pid_t pid, int socket)
{
    /* A helper that died early may have been reaped, and its pid reused. SIGKILL also ends a stopped one. */
    if (waitpid(pid, NULL, WNOHANG) == 0) {
        kill(pid, SIGKILL);
        while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
            ;
    }
    close(socket);
}
