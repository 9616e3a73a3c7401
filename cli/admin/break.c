/* SPDX-License-Identifier: MIT */
/* `holdfast break NAME`: removes claims, or asks holders to stop. Prompts first unless --yes is given. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admin/admin.h"
#include "common/companion.h"
#include "common/duration.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/holder.h"
#include "common/job.h"
#include "common/log.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/text.h"

/* What a break would remove. The names inside are not valid. */
struct targets {
    const char *claim; /* --claim; NULL: all grants */
    hf_entry   *entries;
    size_t      count;
    bool        failed; /* out of memory */
};

struct breaking {
    hf_client                  *client;
    const struct admin_options *options;
    char                       *escaped_name, *store;
    struct targets              targets;
    int64_t                     removed;
    hf_error                    err;
};

static bool add_claim(const hf_entry *entry, void *arg)
{
    struct targets *targets = arg;

    if (targets->claim != NULL ? strcmp(targets->claim, entry->claim) != 0 : !entry->held)
        return true;
    hf_entry *more = reallocarray(targets->entries, targets->count + 1, sizeof(*more));
    targets->failed = more == NULL;
    if (more == NULL)
        return false;
    targets->entries = more;
    more[targets->count++] = *entry;
    return true;
}

/* Most of a job's waiters are on the name of its period. */
static int find_in_period(struct breaking *breaking)
{
    hf_job job;
    int    status = job_find(breaking->client, breaking->options->operand, &job, &breaking->err);

    if (status != HF_OK || job.begun.name[0] == '\0')
        return status;
    return hf_list(breaking->client, job.begun.name, add_claim, &breaking->targets, &breaking->err);
}

static int find_targets(struct breaking *breaking)
{
    const struct admin_options *options = breaking->options;
    struct targets             *targets = &breaking->targets;

    targets->claim = options->claim;
    int status = hf_list(breaking->client, options->operand, add_claim, targets, &breaking->err);
    if (status == HF_OK && targets->count == 0 && !options->polite)
        status = find_in_period(breaking);
    if (!targets->failed)
        return status;
    breaking->err = (hf_error){.status = HF_EEXHAUSTED, .text = "out of memory"};
    return HF_EEXHAUSTED;
}

/* Frees `holder`. */
static void print_target(const char *state, char *holder)
{
    fprintf(stderr, "%s %s\n", state, holder != NULL ? holder : "");
    free(holder);
}

static bool confirm(const struct breaking *breaking)
{
    const struct targets *targets = &breaking->targets;
    char                  answer[16];

    if (targets->count == 0)
        return true;
    for (size_t i = 0; i < targets->count; i++) {
        const hf_entry *entry = &targets->entries[i];
        print_target(entry->detached ? "held with a token"
                     : entry->held   ? "held"
                                     : "waited for",
                     holder_format(&entry->holder));
    }
    fprintf(stderr, "%s %s in store %s? [y/N] ",
            breaking->options->polite ? "Holders may ignore the request. Ask them to release"
                                      : "Holders will not notice until their next renewal. Break",
            breaking->escaped_name, breaking->store);
    return fgets(answer, sizeof(answer), stdin) != NULL && (*answer == 'y' || *answer == 'Y');
}

static int break_now(struct breaking *breaking)
{
    const struct admin_options *options = breaking->options;

    return hf_break(breaking->client, options->operand, options->claim, &breaking->removed, &breaking->err);
}

/* Spares a claim that was granted while the prompt was open. */
static int break_shown(struct breaking *breaking)
{
    const struct targets *shown = &breaking->targets;
    int                   status = HF_OK;

    for (size_t i = 0; i < shown->count && status == HF_OK; i++) {
        int64_t one = 0;
        status = hf_break(breaking->client, breaking->options->operand, shown->entries[i].claim, &one, &breaking->err);
        breaking->removed += one;
    }
    return status;
}

/* A holder notices the break at its next renewal, and stops by the end of its lease in any case. */
static void tell_of_overlap(const struct targets *targets)
{
    int64_t left_ms = -1;
    char    left[32];

    for (size_t i = 0; i < targets->count; i++)
        if (targets->entries[i].held && targets->entries[i].holder.left_ms > left_ms)
            left_ms = targets->entries[i].holder.left_ms;
    if (left_ms < 0)
        return;
    duration_format(left_ms, left, sizeof(left));
    fflush(stdout);
    log_message("the old holder may go on beside the next one until its next renewal%s%s",
                left_ms > 0 ? ", for at most " : "", left_ms > 0 ? left : "");
}

/* A user who breaks a free name may have meant its mark. */
static void tell_of_mark(const struct breaking *breaking)
{
    char name[HF_NAME_MAX + 1];

    fflush(stdout);
    if (job_find_mark(breaking->client, breaking->options->operand, name, NULL) == HF_OK && name[0] != '\0')
        log_message("the mark of %s stays; to let its work run again, use 'holdfast forget'", breaking->escaped_name);
}

static int break_targets(struct breaking *breaking)
{
    const struct admin_options *options = breaking->options;
    int                         status = find_targets(breaking);

    /* --yes also breaks a lock that cannot be listed. */
    if (status != HF_OK && (!options->yes || status == HF_EUNREACHABLE))
        return log_error(&breaking->err);
    if (!options->yes && !confirm(breaking)) {
        fprintf(stderr, "Nothing was %s.\n", options->polite ? "requested" : "broken");
        return CODE_OK;
    }
    if ((options->yes ? break_now(breaking) : break_shown(breaking)) != HF_OK)
        return log_error(&breaking->err);
    if (!options->polite && breaking->removed > 0)
        companion_break_permits(breaking->client, options->operand, breaking->targets.entries, breaking->targets.count);
    printf("%s: %" PRId64 " claim%s %s in store %s\n", breaking->escaped_name, breaking->removed,
           breaking->removed == 1 ? "" : "s", options->polite ? "asked" : "removed", breaking->store);
    if (!options->polite && breaking->removed > 0)
        tell_of_overlap(&breaking->targets);
    if (breaking->removed == 0 && options->claim == NULL)
        tell_of_mark(breaking);
    return CODE_OK;
}

static int break_lock(hf_client *client, const struct admin_options *options)
{
    struct breaking breaking = {.client = client, .options = options};

    breaking.escaped_name = text_escape(options->operand, strlen(options->operand));
    breaking.store = store_describe(client);
    int code =
        breaking.escaped_name != NULL && breaking.store != NULL ? break_targets(&breaking) : log_errno("cannot start");
    free(breaking.targets.entries);
    free(breaking.escaped_name);
    free(breaking.store);
    return code;
}

static int check(struct admin_options *options)
{
    if (options->operand == NULL)
        return log_usage("break", "missing lock NAME");
    if (!options->yes && !isatty(STDIN_FILENO))
        return log_usage("break", "standard input is not a terminal; confirm with --yes");
    return -1;
}

int break_main(int argc, char **argv)
{
    return admin_main(&(struct admin_command){"cyp", help_break, check, break_lock, STORE_OR_LOCAL}, argc, argv);
}
