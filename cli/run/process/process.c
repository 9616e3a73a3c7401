/* SPDX-License-Identifier: MIT */
/* See process.h. */
#include "run/process/process.h"

#include <dirent.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"

bool pids_have(const struct pids *pids, pid_t pid)
{
    for (size_t i = 0; i < pids->count; i++)
        if (pids->at[i] == pid)
            return true;
    return false;
}

bool pids_add(struct pids *pids, pid_t pid)
{
    if (pids_have(pids, pid) || !HF_RESERVE(pids->at, pids->size, pids->count + 1))
        return false;
    pids->at[pids->count++] = pid;
    return true;
}

void pids_free(struct pids *pids)
{
    free(pids->at);
    *pids = (struct pids){0};
}

static pid_t parse_pid(const char *text)
{
    return (pid_t)strtol(text, NULL, 10);
}

/* A PID namespace without a /proc of its own sees other processes under its numbers. */
static bool proc_is_ours(void)
{
    char self[16] = "";

    return readlink("/proc/self", self, sizeof(self) - 1) > 0 && parse_pid(self) == getpid();
}

FILE *process_open(pid_t pid, const char *file)
{
    char path[80];

    snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, file);
    return proc_is_ours() ? fopen(path, "re") : NULL;
}

static void read_field(struct process *process, const char *key, const char *value)
{
    if (strcmp(key, "Name:") == 0)
        snprintf(process->program, sizeof(process->program), "%.*s", (int)strcspn(value, "\n"), value);
    else if (strcmp(key, "PPid:") == 0)
        process->parent = parse_pid(value);
    else if (strcmp(key, "SigBlk:") == 0)
        process->blocked = strtoull(value, NULL, 16);
    else if (strcmp(key, "SigIgn:") == 0)
        process->ignored = strtoull(value, NULL, 16);
    else if (strcmp(key, "SigCgt:") == 0)
        process->caught = strtoull(value, NULL, 16);
}

bool process_read(pid_t pid, struct process *process)
{
    char  line[256];
    FILE *file = process_open(pid, "status");

    *process = (struct process){.pid = pid};
    if (file == NULL)
        return false;
    for (char *value; (value = fgets(line, sizeof(line), file)) != NULL;) {
        const char *key = strsep(&value, "\t");
        if (value != NULL)
            read_field(process, key, value);
    }
    fclose(file);
    return process->program[0] != '\0';
}

static bool add_children_of_thread(pid_t pid, pid_t thread, struct pids *children)
{
    char name[40], word[16];
    bool whole = true;

    snprintf(name, sizeof(name), "task/%d/children", (int)thread);
    FILE *file = process_open(pid, name);
    if (file == NULL)
        return false;
    while (whole && fscanf(file, "%15s", word) == 1)
        whole = pids_add(children, parse_pid(word)) || pids_have(children, parse_pid(word));
    fclose(file);
    return whole;
}

bool process_add_children(pid_t pid, struct pids *children)
{
    char path[40];
    bool listed = false;

    snprintf(path, sizeof(path), "/proc/%d/task", (int)pid);
    DIR *threads = opendir(path);
    if (threads == NULL)
        return false;
    for (const struct dirent *thread; (thread = readdir(threads)) != NULL;)
        if (thread->d_name[0] != '.' && add_children_of_thread(pid, parse_pid(thread->d_name), children))
            listed = true;
    closedir(threads);
    return listed;
}

bool process_descends_from(pid_t pid, pid_t ancestor)
{
    struct process at = {.parent = pid};

    for (int i = 0; i < ANCESTORS_MAX && ancestor > 0 && process_read(at.parent, &at); i++)
        if (at.parent == ancestor)
            return true;
    return false;
}

bool process_sleeps_in(pid_t pid, const char *function)
{
    char  name[128];
    FILE *file = process_open(pid, "wchan");

    if (file == NULL)
        return false;
    bool sleeps = fgets(name, sizeof(name), file) != NULL && strstr(name, function) != NULL;
    fclose(file);
    return sleeps;
}

bool process_runs(const struct process *process, const char *const *programs)
{
    char link[40], path[PATH_MAX] = "";

    snprintf(link, sizeof(link), "/proc/%d/exe", (int)process->pid);
    char *slash = readlink(link, path, sizeof(path) - 1) > 0 ? strrchr(path, '/') : NULL;
    if (slash != NULL)
        slash[strcspn(slash, " ")] = '\0'; /* " (deleted)" follows after an upgrade */
    for (; *programs != NULL; programs++)
        if (strcmp(process->program, *programs) == 0 || (slash != NULL && strcmp(slash + 1, *programs) == 0))
            return true;
    return false;
}
