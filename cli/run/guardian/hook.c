/* SPDX-License-Identifier: MIT */
/* The hook's process is forked from a program with threads, so it runs only async-signal-safe code. */
#include "run/guardian/hook.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/exit.h"
#include "run/process/helper.h"

#define LIMIT_S 60 /* then the script is killed */

static _Noreturn void exec_script(char *const *argv, char *const *envp, const struct signals *signals)
{
    setpgid(0, 0);
    signals_restore(signals);
    execvpe(argv[0], argv, envp);
    _exit(errno == ENOENT ? CODE_NOT_FOUND : CODE_CANNOT_RUN);
}

/* Returns the script's wait status. */
static int run_script(char *const *argv, char *const *envp, const struct signals *signals)
{
    sigset_t awaited;
    int      status = CODE_CANNOT_RUN << 8;
    pid_t    pid = _Fork();

    if (pid == 0)
        exec_script(argv, envp, signals);
    sigemptyset(&awaited);
    sigaddset(&awaited, SIGCHLD);
    sigaddset(&awaited, SIGALRM);
    alarm(LIMIT_S);
    while (pid > 0 && waitpid(pid, &status, WNOHANG) == 0)
        if (sigwaitinfo(&awaited, NULL) == SIGALRM)
            kill(-pid, SIGKILL);
    return status;
}

/* envp[0] is free for HOLDFAST_LOST. */
static _Noreturn void hook_main(int socket, char *const *argv, char **envp, const struct signals *signals)
{
    int status = 0;

    dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
    dup2(STDERR_FILENO, STDOUT_FILENO); /* standard output belongs to the command */
    if (helper_receive(socket, -1) == HOOK_ARM) {
        envp[0] = (char *)(helper_receive(socket, -1) == HOOK_EXITED ? "HOLDFAST_LOST=0" : "HOLDFAST_LOST=1");
        status = run_script(argv, envp, signals);
    }
    helper_send(socket, status);
    /* An exit with unread events would reset the connection before `run` has read the status. */
    while (helper_receive(socket, -1) >= 0)
        ;
    _exit(0);
}

bool hook_start(struct hook *hook, char *const *argv, char *const *envp, const struct signals *signals)
{
    size_t count = 0;

    while (envp[count] != NULL)
        count++;
    char **own = calloc(count + 2, sizeof(*own));
    if (own == NULL)
        return false;
    memcpy(own + 1, envp, count * sizeof(*own));
    hook->pid = helper_fork("holdfast-hook", &hook->socket);
    if (hook->pid == 0)
        hook_main(hook->socket, argv, own, signals);
    free(own);
    return hook->pid > 0;
}

void hook_send(const struct hook *hook, enum hook_event event)
{
    if (hook->pid > 0)
        helper_send(hook->socket, (int)event);
}

int hook_finish(struct hook *hook)
{
    if (hook->pid <= 0)
        return 0;
    hook_send(hook, HOOK_EXITED);
    int status = helper_receive(hook->socket, (LIMIT_S + 5) * 1000);
    helper_end(hook->pid, hook->socket);
    *hook = (struct hook){0};
    return status >= 0 ? status : SIGKILL;
}
