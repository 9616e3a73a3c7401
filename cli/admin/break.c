/* SPDX-License-Identifier: MIT */
/* `holdfast break NAME`: removes claims, or asks their holders to stop. Prompts first unless --yes is given. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admin/admin.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/holder.h"
#include "common/log.h"
#include "common/secret.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/text.h"

#define CLAIM_SIZE sizeof(((hf_entry *)0)->claim)

/* The claims shown to the user. Only these are broken, and not a claim that is granted while the prompt is open. */
struct prompt {
    const char *claim; /* --claim */
    bool        polite;
    char (*shown)[CLAIM_SIZE];
    size_t count, capacity;
    bool   failed;
};

static bool remember(struct prompt *prompt, const char *claim)
{
    if (prompt->count == prompt->capacity) {
        size_t capacity = prompt->capacity * 2 + 8;
        void  *more = reallocarray(prompt->shown, capacity, CLAIM_SIZE);
        if (more == NULL)
            return false;
        prompt->shown = more;
        prompt->capacity = capacity;
    }
    memcpy(prompt->shown[prompt->count++], claim, CLAIM_SIZE);
    return true;
}

static bool print_claim(const hf_entry *entry, void *arg)
{
    struct prompt *prompt = arg;

    if (prompt->claim != NULL ? strcmp(prompt->claim, entry->claim) != 0 : !entry->held)
        return true;
    if (!remember(prompt, entry->claim)) {
        prompt->failed = true;
        return false;
    }
    char *holder = holder_format(&entry->holder);
    fprintf(stderr, "%s %s\n", entry->held ? "held" : "waited for", holder != NULL ? holder : "");
    free(holder);
    return true;
}

/* Returns -1 to continue, or CODE_OK if the user declines. */
static int confirm(const struct prompt *prompt, const char *shown, const char *store)
{
    char answer[16];

    if (prompt->count == 0)
        return -1;
    if (prompt->polite)
        fprintf(stderr, "Holders may ignore the request. Ask them to release %s in store %s? [y/N] ", shown, store);
    else
        fprintf(stderr, "Holders will not notice until their next renewal. Break %s in store %s? [y/N] ", shown, store);
    if (fgets(answer, sizeof(answer), stdin) != NULL && (*answer == 'y' || *answer == 'Y'))
        return -1;
    fprintf(stderr, "Nothing was %s.\n", prompt->polite ? "requested" : "broken");
    return CODE_OK;
}

/* Breaks the shown claims that still exist. Returns -1 on success, or an exit code. */
static int break_shown(hf_client *client, const char *name, const struct prompt *prompt, int64_t *removed)
{
    hf_error err;

    for (size_t i = 0; i < prompt->count; i++) {
        int64_t one = 0;
        if (hf_break(client, name, prompt->shown[i], &one, &err) != HF_OK)
            return log_error(&err);
        *removed += one;
    }
    return -1;
}

static int confirm_and_break(hf_client *client, const struct admin_options *options, const char *shown,
                             const char *store, int64_t *removed)
{
    struct prompt prompt = {.claim = options->claim, .polite = options->polite};
    hf_error      err;
    int           code;

    if (hf_list(client, options->operand, print_claim, &prompt, &err) != HF_OK) {
        code = log_error(&err);
    } else if (prompt.failed) {
        log_message("out of memory");
        code = CODE_SYSTEM;
    } else {
        code = confirm(&prompt, shown, store);
        if (code < 0)
            code = break_shown(client, options->operand, &prompt, removed);
    }
    free(prompt.shown);
    return code;
}

static int break_named(hf_client *client, const struct admin_options *options, const char *shown, const char *store)
{
    hf_error err;
    int64_t  removed = 0;

    if (!options->yes) {
        int code = confirm_and_break(client, options, shown, store, &removed);
        if (code >= 0)
            return code;
    } else if (hf_break(client, options->operand, options->claim, &removed, &err) != HF_OK) {
        return log_error(&err);
    }
    printf("%s: %" PRId64 " claim%s %s in store %s\n", shown, removed, removed == 1 ? "" : "s",
           options->polite ? "asked" : "removed", store);
    return CODE_OK;
}

static int break_lock(hf_client *client, const struct admin_options *options)
{
    char *shown = text_escape(options->operand, strlen(options->operand)), *store = store_describe(client);
    int   code = CODE_SYSTEM;

    if (shown != NULL && store != NULL)
        code = break_named(client, options, shown, store);
    else
        log_message("out of memory");
    free(shown);
    free(store);
    return code;
}

int break_main(int argc, char **argv)
{
    struct admin_options options;
    hf_client           *client = NULL;
    int                  code = admin_parse(&options, argc, argv, "cyp", help_break);

    if (code < 0 && options.operand == NULL)
        code = log_usage("break", "missing lock NAME");
    if (code < 0 && !options.yes && !isatty(STDIN_FILENO))
        code = log_usage("break", "standard input is not a terminal; confirm with --yes");
    if (code < 0)
        code = admin_open(&client, &options);
    secret_free(options.store);
    if (code >= 0)
        return code;
    code = break_lock(client, &options);
    hf_close(client, 0);
    return code;
}
