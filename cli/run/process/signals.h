/* SPDX-License-Identifier: MIT */
/*
 * Signal handling of `holdfast run`. Signals are blocked and read from a descriptor. No handler stays installed, so the
 * command can receive exactly the inherited mask and dispositions. A signal that was ignored at startup, such as
 * SIGHUP under nohup, stays ignored in both processes.
 */
#ifndef CLI_SIGNALS_H
#define CLI_SIGNALS_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

struct signals {
    sigset_t         mask;     /* inherited signal mask */
    struct sigaction pipe;     /* inherited action for SIGPIPE */
    struct sigaction child;    /* inherited action for SIGCHLD */
    sigset_t         captured; /* blocked and read from fd */
    uint32_t         reloads;  /* 1 << number for each --reload-signal and --reload-master */
    int              fd;
};

/* Captures the signals that terminate a process. Call it before starting threads. Fails if out of descriptors. */
[[nodiscard]] bool signals_capture(struct signals *signals);

/* Also captures job control signals and SIGWINCH, to forward them to the command. */
void signals_capture_job_control(struct signals *signals);

/* Undoes signals_capture_job_control(). */
void signals_release_job_control(struct signals *signals);

/* Sleeps at most this long, and consumes pending signals. Returns the first termination signal, or 0. */
[[nodiscard]] int signals_pause(const struct signals *signals, int pause_ms);

/* Returns the next pending signal, or 0. */
int signals_next(const struct signals *signals);

/* The same, but it drops reload signals. Any other ends a wait. */
int signals_next_ending(const struct signals *signals);

/* SIGINT, SIGTERM, SIGHUP and SIGQUIT terminate, unless they are reload signals. Async-signal-safe. */
bool signals_is_termination(const struct signals *signals, int number);
bool signals_is_reload(const struct signals *signals, int number);

/* Between these two, a termination signal ends the process at once. They are for a call that may block for good, while
 * nothing is held. With `by_interrupt`, SIGINT kills the process; otherwise it exits with 128 plus the signal. */
void signals_begin_exit_at_once(const struct signals *signals, bool by_interrupt);
void signals_end_exit_at_once(const struct signals *signals);

/* Restores the inherited mask and dispositions before exec. Async-signal-safe. */
void signals_restore(const struct signals *signals);

/* Stops this process group with the signal, as the terminal would. Returns when the process is continued, or at once
 * if the group cannot be stopped. */
void signals_stop_self(struct signals *signals, int number);

/* Terminates this process, or its whole group, with the signal. Returns only if the signal is ignored. */
void signals_kill_self(struct signals *signals, int number, bool group);

#endif
