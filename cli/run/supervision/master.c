/* SPDX-License-Identifier: MIT */
/* See master.h. */
#include "run/supervision/master.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

enum role {
    ROLE_FRONT,  /* only stands before the master */
    ROLE_UNSURE, /* is the master unless one of its descendants is */
    ROLE_MASTER
};

/* These catch signals only to pass them on, to a whole group or to a shell that would die. */
static const char *const wrappers[] = {"timeout",   "sudo", "su",       "runuser", "tini",
                                       "dumb-init", "make", "holdfast", NULL};
static const char *const common_shells[] = {"sh", "dash", "ash", "bash", NULL};
static const char *const other_shells[] = {"zsh", "ksh", "ksh93", "mksh", "fish", "tcsh", NULL};

/* A shell may catch a signal for which its script has no trap. All do so with SIGINT. With a trap for EXIT, bash
 * catches every fatal signal, even SIGVTALRM. The other shells catch several from the start. */
static enum role role_of(pid_t pid, int number)
{
    struct process process;

    if (!process_read(pid, &process) || process_runs(&process, wrappers))
        return ROLE_FRONT;
    bool catches = process_mask_has(process.caught, number), common = process_runs(&process, common_shells);
    if (!common && !process_runs(&process, other_shells)) {
        bool reads = process_mask_has(process.blocked, number) || process_sleeps_in(pid, "sigtimedwait");
        return catches || reads ? ROLE_MASTER : ROLE_FRONT;
    }
    if (!catches)
        return ROLE_FRONT;
    return common && number != SIGINT && !process_mask_has(process.caught, SIGVTALRM) ? ROLE_MASTER : ROLE_UNSURE;
}

/* A logger after the daemon may catch the signal only to exit. */
static bool follows_in_pipeline(pid_t pid)
{
    struct stat its, ours;
    char        path[40];

    snprintf(path, sizeof(path), "/proc/%d/fd/0", (int)pid);
    return stat(path, &its) == 0 && S_ISFIFO(its.st_mode) && fstat(STDIN_FILENO, &ours) == 0 &&
           its.st_ino != ours.st_ino;
}

/* Another user's process can be reached only through the sudo that has started it. */
static bool deliver(pid_t pid, int number)
{
    static const char *const sudo[] = {"sudo", NULL};
    struct process           process, parent;

    if (kill(pid, number) == 0)
        return true;
    return process_read(pid, &process) && process_read(process.parent, &parent) && process_runs(&parent, sudo) &&
           kill(parent.pid, number) == 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the job's shells are nested */
static void add_masters(const struct members *members, pid_t parent, int number, struct pids *masters)
{
    struct pids children = {0};

    members_add_children(members, parent, &children);
    for (size_t i = 0; i < children.count; i++) {
        size_t before = masters->count;
        if (before > 0 && follows_in_pipeline(children.at[i]))
            continue;
        enum role role = role_of(children.at[i], number);
        if (role != ROLE_MASTER)
            add_masters(members, children.at[i], number, masters);
        if (role != ROLE_FRONT && masters->count == before)
            pids_add(masters, children.at[i]);
    }
    pids_free(&children);
}

bool master_signal(struct members *members, int number)
{
    struct pids masters = {0};
    bool        reached = false;

    members_note_sessions(members);
    add_masters(members, members->guardian, number, &masters);
    for (size_t i = 0; i < masters.count; i++)
        reached = deliver(masters.at[i], number) || reached;
    pids_free(&masters);
    return reached;
}
