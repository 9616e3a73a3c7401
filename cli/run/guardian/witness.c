/* SPDX-License-Identifier: MIT */
/* The witness is forked from a program with threads, so it runs only async-signal-safe code. */
#include "run/guardian/witness.h"

#include <poll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "run/process/helper.h"

#define ANSWER_MS 5000 /* only a stopped witness takes this long */

/* A script may end its own background processes with `kill 0`. The terminal's signals have no sender. */
static bool is_from_outside(pid_t sender)
{
    return sender == 0 || (sender != getpgrp() && getpgid(sender) != getpgrp());
}

/* Returns the signal, or 0 when `once` has shut its socket down. An inherited signalfd reads the reader's signals. */
static int watch(int socket, const struct signals *signals)
{
    struct pollfd           fds[] = {{socket, POLLIN, 0}, {signals->fd, POLLIN, 0}};
    struct signalfd_siginfo info;

    while (fds[0].revents == 0) {
        poll(fds, 2, -1);
        while (read(signals->fd, &info, sizeof(info)) == sizeof(info))
            if (signals_is_termination(signals, (int)info.ssi_signo) && is_from_outside((pid_t)info.ssi_pid))
                return (int)info.ssi_signo;
    }
    return 0;
}

static _Noreturn void witness_main(int socket, const struct signals *signals)
{
    pid_t group = helper_receive(socket, -1);

    if (group > 0 && setpgid(0, group) == 0) {
        helper_send(socket, 0);
        helper_send(socket, watch(socket, signals));
    }
    _exit(0);
}

bool witness_start(struct witness *witness, const struct signals *signals)
{
    witness->pid = helper_fork("holdfast-watch", &witness->socket);
    if (witness->pid == 0)
        witness_main(witness->socket, signals);
    return witness->pid > 0;
}

void witness_invite(const struct witness *witness)
{
    if (witness->pid <= 0)
        return;
    helper_send(witness->socket, getpgrp());
    helper_receive(witness->socket, ANSWER_MS);
}

int witness_finish(struct witness *witness)
{
    if (witness->pid <= 0)
        return 0;
    shutdown(witness->socket, SHUT_WR);
    int number = helper_receive(witness->socket, ANSWER_MS);
    helper_end(witness->pid, witness->socket);
    *witness = (struct witness){0};
    return number > 0 ? number : 0;
}
