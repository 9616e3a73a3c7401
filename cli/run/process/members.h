/* SPDX-License-Identifier: MIT */
/*
 * Which of the command's descendants belong to the job. The *members* are those in the command's session, and in a
 * session that su or sudo has opened for it. Any other descendant is a daemon that was meant to stay, such as
 * ssh-agent. So is a process group that had lost its parent well before, as that of `sudo -b` has. With --forking, all
 * descendants are members.
 *
 * If the command exits by itself, a child with a process group of its own was meant to stay too. The members are then
 * only the command's group, and the groups of timeout(1).
 *
 * The guardian adopts each process whose parent ends. So while the job has a member, one is the guardian's child.
 */
#ifndef CLI_MEMBERS_H
#define CLI_MEMBERS_H

#include "run/process/process.h"

/* What a walk through the job has seen. None of it can be told once the parents have ended. */
struct survey {
    struct pids sessions; /* of su and sudo */
    struct pids timed;    /* the process groups of timeout(1) */
    struct pids detached; /* the groups whose leaders are orphans */
};

/* There are two surveys, because the later one may have come just after a signal. */
struct members {
    pid_t         guardian;
    bool          forking;
    pid_t         background_of; /* the command's group if it has exited by itself; otherwise 0 */
    struct survey latest, earlier;
    struct pids   spared; /* the guardian's children that wait for the job's own lock, or whose descendants do */
    struct pids   told;   /* the process groups that have got the last termination signal */
};

/* Makes a new survey. Call it from time to time while the command, with this process group, runs undisturbed. */
void members_survey(struct members *members, pid_t group);

/* Adds to the latest survey. Call it before a signal ends su and sudo. */
void members_note_sessions(struct members *members);

/* Takes the guardian's child above this process out of the job. Does nothing for a process of another tree. */
void members_spare(struct members *members, pid_t pid);

/* Adds the members that are children of `parent`. Returns false if /proc does not list them. */
bool members_add_children(const struct members *members, pid_t parent, struct pids *found);

/* Signals the process group of each of these processes unless `told` has it, and adds it to `told`. */
void members_signal_groups(const struct pids *processes, int number, struct pids *told);

/* Returns `text` with the first of the processes, as in "rsync (pid 7) and 2 more". There must be one. */
const char *members_describe(const struct pids *processes, char *text, size_t size);

void members_free(struct members *members);

#endif
