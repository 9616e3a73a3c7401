/* SPDX-License-Identifier: MIT */
/*
 * Signals and reaps the command's processes. Processes outside the group are found in the kernel's list of the
 * caller's children. A subreaper adopts the children of each process that dies, so killing children until none is
 * left kills every descendant.
 */
#include "run/process/job.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static void each_child(struct job *job, void (*visit)(struct job *, pid_t, int), int number)
{
    char    buffer[1024];
    pid_t   pid = 0;
    ssize_t length;
    int     fd = open("/proc/thread-self/children", O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return;
    while ((length = read(fd, buffer, sizeof(buffer))) > 0) {
        for (ssize_t i = 0; i < length; i++) {
            if (buffer[i] >= '0' && buffer[i] <= '9') {
                pid = pid * 10 + (buffer[i] - '0');
            } else if (pid > 0) {
                visit(job, pid, number);
                pid = 0;
            }
        }
    }
    close(fd);
}

void job_signal(struct job *job, int number)
{
    if (job->group > 0 && !job->empty && kill(-job->group, number) != 0 && errno == ESRCH)
        job->empty = true;
}

static void terminate_once(struct job *job, pid_t pid, int number)
{
    if (getpgid(pid) == job->group)
        return;
    for (int i = 0; i < job->terminated_count; i++)
        if (job->terminated[i] == pid)
            return;
    if (job->terminated_count < (int)(sizeof(job->terminated) / sizeof(job->terminated[0])))
        job->terminated[job->terminated_count++] = pid;
    else
        return;
    kill(pid, number);
}

void job_terminate_adopted(struct job *job)
{
    each_child(job, terminate_once, SIGTERM);
}

/* A child's pid cannot be reused before the child is reaped, so this never signals an unrelated process. */
static void signal_child(struct job *job, pid_t pid, int number)
{
    (void)job;
    kill(pid, number);
}

void job_signal_all(struct job *job, int number)
{
    job_signal(job, number);
    each_child(job, signal_child, number);
}

static bool stands_for_command(const struct job *job, pid_t pid, int status)
{
    return job->leader_reaped ? WIFSTOPPED(status) && getpgid(pid) == job->group : pid == job->group;
}

pid_t job_reap(struct job *job, int *status)
{
    pid_t pid;

    do {
        pid = waitpid(-1, status, WNOHANG | WUNTRACED);
        if (pid > 0 && !WIFSTOPPED(*status))
            job->last_status = *status;
    } while ((pid > 0 && !stands_for_command(job, pid, *status)) || (pid < 0 && errno == EINTR));
    if (pid > 0 && !WIFSTOPPED(*status))
        job->leader_reaped = true;
    /* From now on, the group id can be reused as soon as the last member exits. */
    if (job->leader_reaped)
        job_signal(job, 0);
    return pid;
}
