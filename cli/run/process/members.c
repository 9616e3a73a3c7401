/* SPDX-License-Identifier: MIT */
/* See members.h. */
#include "run/process/members.h"

#include <ctype.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define DEPTH_MAX 64

/* A process that has just ended counts, because it may have left a child that the list lacks. */
static bool belongs_to_job(const struct members *members, pid_t pid)
{
    const struct survey *latest = &members->latest, *earlier = &members->earlier;
    pid_t                session = getsid(pid), group = getpgid(pid);

    if (members->forking || session < 0 || group < 0)
        return true;
    if (members->background_of != 0)
        return group == members->background_of || pids_have(&latest->timed, group) || pids_have(&earlier->timed, group);
    if (pids_have(&latest->detached, group) && pids_have(&earlier->detached, group))
        return false;
    return session == getsid(0) || pids_have(&latest->sessions, session) || pids_have(&earlier->sessions, session);
}

/* The relay of a nested `once` stays for as long as a daemon has its pipe. */
static bool is_member(const struct members *members, pid_t pid)
{
    struct process process;

    return belongs_to_job(members, pid) && !pids_have(&members->spared, pid) &&
           !(process_read(pid, &process) && strcmp(process.program, "holdfast-relay") == 0);
}

void members_spare(struct members *members, pid_t pid)
{
    struct process at = {.parent = pid};

    for (int i = 0; i < DEPTH_MAX && at.parent != members->guardian; i++)
        if (!process_read(at.parent, &at))
            return;
    if (at.parent == members->guardian)
        pids_add(&members->spared, at.pid);
}

bool members_add_children(const struct members *members, pid_t parent, struct pids *found)
{
    struct pids children = {0};
    bool        listed = process_add_children(parent, &children);

    for (size_t i = 0; i < children.count; i++)
        if (is_member(members, children.at[i]) && !pids_add(found, children.at[i]))
            listed = false;
    pids_free(&children);
    return listed;
}

/* `su -c` and `setsid -w` wait for a command in a new session. On a terminal, sudo starts a copy of itself in one. */
static bool has_session_for_job(const struct process *leader)
{
    static const char *const su[] = {"su", "runuser", NULL}, *const sudo[] = {"sudo", NULL};
    struct process parent;

    if (getsid(leader->pid) != leader->pid || !process_read(leader->parent, &parent))
        return false;
    if (strcmp(parent.program, "setsid") == 0)
        return process_sleeps_in(parent.pid, "do_wait");
    return process_runs(&parent, su) || (process_runs(&parent, sudo) && process_runs(leader, sudo));
}

static void note_if_leader(struct survey *survey, pid_t pid)
{
    struct process leader;

    if (getpgid(pid) != pid || !process_read(pid, &leader))
        return;
    if (has_session_for_job(&leader))
        pids_add(&survey->sessions, pid);
    if (strcmp(leader.program, "timeout") == 0)
        pids_add(&survey->timed, pid);
}

void members_note_sessions(struct members *members)
{
    struct pids tree = {0};

    process_add_children(members->guardian, &tree);
    for (size_t i = 0; i < tree.count; i++) {
        note_if_leader(&members->latest, tree.at[i]);
        if (belongs_to_job(members, tree.at[i]))
            process_add_children(tree.at[i], &tree);
    }
    pids_free(&tree);
}

static void free_survey(struct survey *survey)
{
    pids_free(&survey->sessions);
    pids_free(&survey->timed);
    pids_free(&survey->detached);
}

void members_survey(struct members *members, pid_t group)
{
    struct pids orphans = {0};

    free_survey(&members->earlier);
    members->earlier = members->latest;
    members->latest = (struct survey){0};
    process_add_children(members->guardian, &orphans);
    for (size_t i = 0; i < orphans.count; i++)
        if (orphans.at[i] != group && getpgid(orphans.at[i]) == orphans.at[i])
            pids_add(&members->latest.detached, orphans.at[i]);
    pids_free(&orphans);
    members_note_sessions(members);
}

void members_signal_groups(const struct pids *processes, int number, struct pids *told)
{
    for (size_t i = 0; i < processes->count; i++) {
        pid_t group = getpgid(processes->at[i]);
        if (group > 1 && group != getpgrp() && pids_add(told, group))
            kill(-group, number);
    }
}

const char *members_describe(const struct pids *processes, char *text, size_t size)
{
    struct process first;
    char           others[40] = "";
    bool           known = process_read(processes->at[0], &first);

    for (char *at = first.program; *at != '\0'; at++)
        if (!isprint((unsigned char)*at))
            *at = '?';
    if (processes->count > 1)
        snprintf(others, sizeof(others), " and %zu more", processes->count - 1);
    snprintf(text, size, "%s (pid %d)%s", known ? first.program : "a process", (int)first.pid, others);
    return text;
}

void members_free(struct members *members)
{
    free_survey(&members->latest);
    free_survey(&members->earlier);
    pids_free(&members->spared);
    pids_free(&members->told);
}
