/* SPDX-License-Identifier: MIT */
/*
 * Outer runs are ancestors with the same program name. $HOLDFAST_NAME is the lock of the nearest one, and the
 * variable in that ancestor's environment is the lock of the next. The list of holders shows whether an outer run
 * uses the same store.
 */
#include "run/waiting/nested.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "run/process/process.h"

struct search {
    const struct run_options *options;
    char                      host[64];
    struct outer_run          outer[NESTED_OUTER_MAX]; /* a pid is set to 0 once matched to a holder */
    size_t                    count;
    int64_t                   taken; /* permits held by outer runs */
    pid_t                     holder;
};

/* Returns an allocated copy of a process's $HOLDFAST_NAME, or NULL if it is unset or unreadable. */
static char *inherited_lock_name(pid_t pid)
{
    static const char variable[] = "HOLDFAST_NAME=";
    char             *entry = NULL, *name = NULL;
    size_t            size = 0;
    FILE             *file = process_open(pid, "environ");

    if (file == NULL)
        return NULL;
    while (name == NULL && getdelim(&entry, &size, '\0', file) > 0)
        if (strncmp(entry, variable, sizeof(variable) - 1) == 0)
            name = strdup(entry + sizeof(variable) - 1);
    free(entry);
    fclose(file);
    return name;
}

/* A shell script starts background commands with SIGINT ignored. */
static bool is_in_background(const struct process *self, const struct process *outer)
{
    return process_mask_has(self->ignored, SIGINT) && !process_mask_has(outer->ignored, SIGINT);
}

/* Finds the outer runs that hold this name (NULL: any) and wait for this process. */
static size_t find_outer(struct outer_run outer[NESTED_OUTER_MAX], const char *held)
{
    size_t         count = 0;
    struct process self, at;
    char          *name = inherited_lock_name(getpid());
    pid_t          pid = getppid();
    bool           known = name != NULL && process_read(getpid(), &self);

    for (int i = 0; known && i < ANCESTORS_MAX && count < NESTED_OUTER_MAX && process_read(pid, &at); i++) {
        if (strcmp(at.program, self.program) == 0) {
            if ((held == NULL || strcmp(name, held) == 0) && !is_in_background(&self, &at)) {
                outer[count].pid = pid;
                snprintf(outer[count++].name, sizeof(outer->name), "%s", name);
            }
            free(name);
            name = inherited_lock_name(pid);
            known = name != NULL;
        }
        pid = at.parent;
    }
    free(name);
    return count;
}

size_t nested_outer_runs(struct outer_run outer[NESTED_OUTER_MAX])
{
    return find_outer(outer, NULL);
}

/* Returns the outer run that is this holder, or NULL. */
static struct outer_run *outer_of(struct search *search, const hf_holder *holder)
{
    if (strncmp(holder->host, search->host, sizeof(search->host) - 1) != 0 || holder->pid <= 0)
        return nullptr;
    for (size_t i = 0; i < search->count; i++)
        if (search->outer[i].pid == holder->pid)
            return &search->outer[i];
    return nullptr;
}

/* Returns true if this claim of an outer run, with those before it, blocks the requested claim permanently. */
static bool excludes_us(const struct search *search, const hf_entry *entry)
{
    const struct run_options *options = search->options;

    if ((entry->mode == HF_MODE_COUNTED) != (options->kind == RUN_SEMAPHORE))
        return false; /* the acquire will report the conflict of kinds */
    if (entry->mode != HF_MODE_COUNTED)
        return entry->mode == HF_MODE_EXCLUSIVE || options->kind != RUN_READER;
    return search->taken + (options->weight > 0 ? options->weight : 1) > options->permits;
}

static bool check_entry(const hf_entry *entry, void *arg)
{
    struct search    *search = arg;
    struct outer_run *outer = entry->held ? outer_of(search, &entry->holder) : nullptr;

    if (outer != nullptr) {
        outer->pid = 0;
        if (entry->mode == HF_MODE_COUNTED)
            search->taken += entry->weight;
        if (excludes_us(search, entry))
            search->holder = (pid_t)entry->holder.pid;
    }
    return search->holder == 0;
}

pid_t nested_holder(hf_client *client, const struct run_options *options)
{
    struct search search = {.options = options};

    search.count = find_outer(search.outer, options->name);
    if (search.count == 0)
        return 0;
    gethostname(search.host, sizeof(search.host) - 1);
    hf_list(client, options->name, check_entry, &search, NULL); /* on failure, the acquire reports the error */
    return search.holder;
}

static bool find_reading_ancestor(const hf_entry *entry, void *arg)
{
    struct search *search = arg;

    if (entry->held && entry->mode == HF_MODE_SHARED &&
        strncmp(entry->holder.host, search->host, sizeof(search->host) - 1) == 0 &&
        process_descends_from(getpid(), (pid_t)entry->holder.pid))
        search->holder = (pid_t)entry->holder.pid;
    return search->holder == 0;
}

int nested_find_reader(hf_client *client, const char *name, struct outer_reader *reader)
{
    struct search  search = {0};
    struct process self, outer;

    gethostname(search.host, sizeof(search.host) - 1);
    int status = hf_list(client, name, find_reading_ancestor, &search, NULL);
    *reader = (struct outer_reader){.pid = search.holder};
    if (reader->pid == 0)
        return status;
    search.count = find_outer(search.outer, name);
    for (size_t i = 0; i < search.count; i++)
        reader->waits = reader->waits || search.outer[i].pid == reader->pid;
    if (process_read(getpid(), &self) && process_read(reader->pid, &outer) && !is_in_background(&self, &outer))
        reader->waits = reader->waits || process_sleeps_in(reader->pid, "do_wait");
    return status;
}
