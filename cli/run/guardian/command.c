/* SPDX-License-Identifier: MIT */
/* Builds the command's environment before the fork, and executes the command after it. */
#include "run/guardian/command.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/exit.h"

#define VARIABLES_MAX 7

extern char **environ;

static bool starts(const char *entry, const char *prefix)
{
    return strncmp(entry, prefix, strlen(prefix)) == 0;
}

/* The permit, mark and period of an outer run stay valid inside a run of another kind. */
static bool is_ours(const char *entry, const struct run_options *options)
{
    if (starts(entry, "HOLDFAST_PERMIT="))
        return options->kind == RUN_SEMAPHORE;
    if (starts(entry, "HOLDFAST_MARK=") || starts(entry, "HOLDFAST_PERIOD="))
        return options->mode == MODE_ONCE;
    return starts(entry, "HOLDFAST_NAME=") || starts(entry, "HOLDFAST_FENCE=") || starts(entry, "HOLDFAST_STAMP=") ||
           starts(entry, "HOLDFAST_NO_STAMP=") || starts(entry, "HOLDFAST_DEADLINE=") ||
           starts(entry, "HOLDFAST_LOST=");
}

static bool names_this_process(const char *variable)
{
    const char *value = getenv(variable);

    return value != NULL && strtol(value, NULL, 10) == getpid();
}

/* Returns the entry as the command gets it, or NULL. systemd addresses its sockets and its watchdog to one pid. Without
 * WATCHDOG_PID, a program behind a shell feeds the watchdog too. */
static char *readdress(char *entry, const struct guardian_page *page, const char *notify)
{
    if (starts(entry, "NOTIFY_SOCKET=") && notify != NULL)
        return (char *)notify;
    if (starts(entry, "WATCHDOG_PID=") && (notify != NULL || names_this_process("WATCHDOG_PID")))
        return NULL;
    if (starts(entry, "LISTEN_PIDFDID=") && names_this_process("LISTEN_PID"))
        return NULL;
    return starts(entry, "LISTEN_PID=") && names_this_process("LISTEN_PID") ? (char *)page->listen_pid : entry;
}

char **command_environment(const struct run_options *options, const struct guardian_page *page, const char *notify)
{
    size_t count = 0, used = 0;
    char  *own;

    while (environ[count] != NULL)
        count++;
    char **envp = calloc(count + VARIABLES_MAX + 1, sizeof(*envp));
    if (envp == NULL)
        return NULL;
    if (asprintf(&own, "HOLDFAST_NAME=%s", options->name) < 0) {
        free(envp);
        return NULL;
    }
    envp[used++] = own;
    envp[used++] = (char *)page->fence;
    envp[used++] = (char *)page->stamp;
    if (options->lease_ms > 0)
        envp[used++] = (char *)page->deadline;
    if (options->kind == RUN_SEMAPHORE)
        envp[used++] = (char *)page->permit;
    if (options->mode == MODE_ONCE)
        envp[used++] = (char *)page->mark;
    if (options->every != NULL)
        envp[used++] = (char *)page->period;
    /* Drop the values of an outer run. */
    for (size_t i = 0; i < count; i++) {
        char *entry = readdress(environ[i], page, notify);
        if (entry != NULL && !is_ours(entry, options))
            envp[used++] = entry;
    }
    return envp;
}

void command_environment_free(char **envp)
{
    if (envp == NULL)
        return;
    free(envp[0]);
    free(envp);
}

static _Noreturn void fail_start(struct guardian_page *page, int error)
{
    atomic_store(&page->start_errno, error);
    _exit(error == ENOENT ? CODE_NOT_FOUND : CODE_CANNOT_RUN);
}

/* snprintf() is not async-signal-safe. */
static void write_listen_pid(struct guardian_page *page)
{
    char digits[12] = "", *first = digits + sizeof(digits) - 1;

    for (pid_t rest = getpid(); rest > 0; rest /= 10)
        *--first = (char)('0' + rest % 10);
    stpcpy(stpcpy(page->listen_pid, "LISTEN_PID="), first);
}

void command_exec(const struct guardian_plan *plan, struct guardian_page *page, pid_t guardian)
{
    setpgid(0, 0);
    /* The child publishes its group itself: the guardian may be killed at any time, and `run` must find the group. */
    atomic_store(&page->group, getpid());
    write_listen_pid(page);
    lifeline_tie(&page->lifeline, getpid());
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != guardian)
        _exit(CODE_LOST);
    witness_invite(&plan->witness);
    if (atomic_load(&page->foreground))
        tcsetpgrp(plan->terminal, getpid());
    if (clock_now_us() >= atomic_load(&page->deadline_us) - plan->margin_us && plan->policy != LOSS_IGNORE)
        fail_start(page, ETIME);
    if (plan->output > 0)
        dup2(plan->output, STDOUT_FILENO);
    signals_restore(plan->signals);
    execvpe(plan->argv[0], plan->argv, plan->envp);
    fail_start(page, errno);
}
