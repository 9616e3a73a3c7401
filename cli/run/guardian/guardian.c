/* SPDX-License-Identifier: MIT */
/* The side of `holdfast run`: forks the guardian, exchanges messages with it, and takes over if it dies. */
#include "run/guardian/guardian.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/clock.h"
#include "run/process/helper.h"
#include "run/process/job.h"
#include "run/process/members.h"

bool guardian_map(struct guardian *guardian)
{
    void *page = mmap(NULL, sizeof(struct guardian_page), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    *guardian = (struct guardian){.page = page == MAP_FAILED ? NULL : page, .socket = -1};
    return page != MAP_FAILED;
}

bool guardian_start(struct guardian *guardian, const struct guardian_plan *plan)
{
    if (!lifeline_open(&guardian->page->lifeline))
        return false;
    guardian->pid = helper_fork("holdfast-guard", &guardian->socket);
    if (guardian->pid == 0)
        guardian_loop(plan, guardian->page, guardian->socket);
    return guardian->pid > 0;
}

void guardian_begin(struct guardian *guardian)
{
    /* If the guardian is killed, this process adopts the command's processes. */
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    guardian_ask(guardian, GUARDIAN_START);
}

void guardian_reap_others(const struct guardian *guardian)
{
    siginfo_t info = {0};

    while (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid > 0 && info.si_pid != guardian->pid)
        waitpid(info.si_pid, NULL, WNOHANG);
}

void guardian_ask(struct guardian *guardian, int request)
{
    requests_add(&guardian->page->requests, request);
    guardian_wake(guardian);
}

/* The send may fail. A full socket wakes the guardian too, and guardian_receive() reports a dead one. */
void guardian_wake(const struct guardian *guardian)
{
    helper_send(guardian->socket, 0);
}

int guardian_receive(struct guardian *guardian, struct guardian_message *message)
{
    ssize_t length = recv(guardian->socket, message, sizeof(*message), MSG_DONTWAIT);

    if (length == sizeof(*message))
        return 1;
    return length < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : -1;
}

void guardian_force(struct guardian *guardian, int number)
{
    pid_t group = atomic_load(&guardian->page->group);

    if (group <= 0)
        return;
    atomic_store(&guardian->page->forced, true); /* first, so that the guardian does not assume a normal exit */
    if (!atomic_load(&guardian->page->group_is_empty))
        kill(-group, number);
}

void guardian_finish(struct guardian *guardian)
{
    if (guardian->page != NULL)
        lifeline_close(&guardian->page->lifeline);
    if (guardian->pid > 0)
        helper_end(guardian->pid, guardian->socket);
    if (guardian->page != NULL)
        munmap(guardian->page, sizeof(*guardian->page));
    *guardian = (struct guardian){.socket = -1};
}

/* SIGCONT is left out, because the job may run again only if it gets a grace period. */
static void forward_instead(void *job, int request)
{
    if (request < GUARDIAN_START && request != SIGCONT)
        job_signal(job, request);
}

/* Returns when to kill the processes that the guardian left. There is no new grace period after a loss. */
static int64_t takeover_kill_us(const struct guardian *guardian, const struct guardian_plan *plan)
{
    int64_t now = clock_now_us(), grace_end_us = now + plan->grace_us;
    int64_t last = atomic_load(&guardian->page->deadline_us) - plan->margin_us;
    bool    must_stop = plan->policy == LOSS_STOP && requests_have(&guardian->page->requests, GUARDIAN_LOST);

    if (plan->policy == LOSS_KILL || must_stop || atomic_load(&guardian->page->lost))
        return now;
    return grace_end_us < last ? grace_end_us : last;
}

/* Terminates or kills the members in other groups, such as that of timeout(1). Returns whether any are left. They
 * cannot be told from unrelated children, as in sh -c 'server & exec holdfast run ...'. */
static bool end_other_groups(struct members *members, const struct guardian_plan *plan, pid_t group, bool kills)
{
    struct pids children = {0}, left = {0};

    if (!plan->has_strangers)
        members_add_children(members, getpid(), &children);
    for (size_t i = 0; i < children.count; i++) {
        pid_t pid = children.at[i], its_group = getpgid(pid);
        if (pid != plan->hook.pid && pid != plan->witness.pid && its_group != group && its_group != getpgrp())
            pids_add(&left, pid);
    }
    if (kills)
        pids_free(&members->told);
    members_signal_groups(&left, kills ? SIGKILL : SIGTERM, &members->told);
    for (size_t i = 0; i < left.count; i++)
        waitpid(left.at[i], NULL, WNOHANG);
    bool remain = left.count > 0;
    pids_free(&children);
    pids_free(&left);
    return remain;
}

int guardian_take_over(struct guardian *guardian, const struct guardian_plan *plan, int *stopped_by)
{
    struct job     job = {.group = atomic_load(&guardian->page->group),
                          .empty = atomic_load(&guardian->page->group_is_empty)};
    struct pollfd  signals = {plan->signals->fd, POLLIN, 0};
    int64_t        kill_at = takeover_kill_us(guardian, plan);
    int            status, number, end = SIGKILL;
    struct members members = {.guardian = getpid(), .forking = plan->forking};

    members_note_sessions(&members);
    requests_serve(&guardian->page->requests, forward_instead, &job);
    if (clock_now_us() < kill_at) {
        job_signal(&job, SIGTERM);
        job_signal(&job, SIGCONT);
    }
    while (job.group > 0 && (end_other_groups(&members, plan, job.group, clock_now_us() >= kill_at) || !job.empty)) {
        while (waitpid(-job.group, &status, WNOHANG) > 0)
            end = status;
        job_signal(&job, clock_now_us() >= kill_at ? SIGKILL : 0);
        poll(&signals, 1, 10);
        while ((number = signals_next(plan->signals)) != 0) {
            if (signals_is_termination(plan->signals, number)) {
                kill_at = clock_now_us(); /* the group has already received SIGTERM */
                *stopped_by = number;
            } else {
                job_signal(&job, number);
            }
        }
    }
    members_free(&members);
    return end;
}
