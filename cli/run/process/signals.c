/* SPDX-License-Identifier: MIT */
/* Blocks signals and reads them from a signalfd. */
#include "run/process/signals.h"

#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "common/exit.h"

static const int terminating[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
static const int job_control[] = {SIGTSTP, SIGCONT, SIGWINCH};

/* Linux keeps a blocked signal pending even if it is ignored, so ignored signals must not be blocked. */
static void add_unless_ignored(sigset_t *set, int number)
{
    struct sigaction action;

    if (sigaction(number, NULL, &action) == 0 && action.sa_handler != SIG_IGN)
        sigaddset(set, number);
}

/* Only the first call can fail, because it opens the descriptor. */
static bool capture(struct signals *signals)
{
    sigset_t block = signals->captured;

    /* Otherwise tcsetpgrp() from the background would stop this process. */
    sigaddset(&block, SIGTTOU);
    if (sigprocmask(SIG_BLOCK, &block, NULL) != 0)
        return false;
    int fd = signalfd(signals->fd, &signals->captured, SFD_CLOEXEC | SFD_NONBLOCK);
    if (fd < 0)
        return false;
    signals->fd = fd;
    return true;
}

bool signals_capture(struct signals *signals)
{
    struct sigaction action = {.sa_handler = SIG_IGN};

    signals->fd = -1;
    sigemptyset(&signals->captured);
    sigprocmask(SIG_SETMASK, NULL, &signals->mask);
    /* A closed standard error must not kill this process, and the command with it. */
    sigaction(SIGPIPE, &action, &signals->pipe);
    /* waitpid() does not work while SIGCHLD is ignored. */
    action.sa_handler = SIG_DFL;
    sigaction(SIGCHLD, &action, &signals->child);
    for (size_t i = 0; i < sizeof(terminating) / sizeof(terminating[0]); i++)
        add_unless_ignored(&signals->captured, terminating[i]);
    return capture(signals);
}

void signals_capture_job_control(struct signals *signals)
{
    for (size_t i = 0; i < sizeof(job_control) / sizeof(job_control[0]); i++)
        add_unless_ignored(&signals->captured, job_control[i]);
    capture(signals);
}

void signals_release_job_control(struct signals *signals)
{
    sigset_t released;

    sigemptyset(&released);
    for (size_t i = 0; i < sizeof(job_control) / sizeof(job_control[0]); i++) {
        sigdelset(&signals->captured, job_control[i]);
        if (!sigismember(&signals->mask, job_control[i]))
            sigaddset(&released, job_control[i]);
    }
    capture(signals);
    sigprocmask(SIG_UNBLOCK, &released, NULL);
}

int signals_pause(const struct signals *signals, int pause_ms)
{
    int number;

    poll(&(struct pollfd){signals->fd, POLLIN, 0}, 1, pause_ms);
    while ((number = signals_next(signals)) != 0 && !signals_is_termination(signals, number))
        ;
    return number;
}

int signals_next(const struct signals *signals)
{
    struct signalfd_siginfo info;

    if (read(signals->fd, &info, sizeof(info)) != sizeof(info))
        return 0;
    return (int)info.ssi_signo;
}

int signals_next_ending(const struct signals *signals)
{
    int number;

    while (signals_is_reload(signals, number = signals_next(signals)))
        ;
    return number;
}

bool signals_is_termination(const struct signals *signals, int number)
{
    return (number == SIGINT || number == SIGTERM || number == SIGHUP || number == SIGQUIT) &&
           !signals_is_reload(signals, number);
}

bool signals_is_reload(const struct signals *signals, int number)
{
    return number < 32 && (signals->reloads >> number & 1) != 0;
}

static volatile sig_atomic_t dies_of_interrupt;

static void exit_at_once(int number)
{
    if (number == SIGINT && dies_of_interrupt)
        raise(number);
    _exit(CODE_SIGNAL + number);
}

/* Returns the signals whose action it has set. */
static sigset_t set_termination_action(const struct signals *signals, void (*handler)(int))
{
    struct sigaction action = {.sa_handler = handler, .sa_flags = (int)(SA_RESETHAND | SA_NODEFER)};
    sigset_t         set;

    sigemptyset(&set);
    for (size_t i = 0; i < sizeof(terminating) / sizeof(terminating[0]); i++)
        if (signals_is_termination(signals, terminating[i]) && sigismember(&signals->captured, terminating[i]) &&
            sigaction(terminating[i], &action, NULL) == 0)
            sigaddset(&set, terminating[i]);
    return set;
}

void signals_begin_exit_at_once(const struct signals *signals, bool by_interrupt)
{
    sigset_t set = set_termination_action(signals, exit_at_once);

    dies_of_interrupt = by_interrupt;
    sigprocmask(SIG_UNBLOCK, &set, NULL);
}

void signals_end_exit_at_once(const struct signals *signals)
{
    sigprocmask(SIG_BLOCK, &signals->captured, NULL);
    set_termination_action(signals, SIG_DFL);
}

void signals_restore(const struct signals *signals)
{
    sigaction(SIGPIPE, &signals->pipe, NULL);
    sigaction(SIGCHLD, &signals->child, NULL);
    sigprocmask(SIG_SETMASK, &signals->mask, NULL);
}

/* Unblocks one signal. All other threads block it, so this thread receives it before sigprocmask() returns. */
static void unblock(int number, sigset_t *before)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, number);
    sigprocmask(SIG_UNBLOCK, &set, before);
}

void signals_stop_self(struct signals *signals, int number)
{
    const struct timespec at_once = {0};
    sigset_t              before, cont;

    kill(0, number);
    unblock(number, &before);
    sigprocmask(SIG_SETMASK, &before, NULL);

    /* Consume the SIGCONT that resumed this process. The caller continues the command itself, exactly once. */
    sigemptyset(&cont);
    sigaddset(&cont, SIGCONT);
    if (sigismember(&signals->captured, SIGCONT))
        sigtimedwait(&cont, NULL, &at_once);
}

void signals_kill_self(struct signals *signals, int number, bool group)
{
    sigset_t before;

    if (!sigismember(&signals->captured, number))
        return;
    if (group)
        kill(0, number);
    else
        raise(number);
    unblock(number, &before);
}
