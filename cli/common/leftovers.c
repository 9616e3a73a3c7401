/* SPDX-License-Identifier: MIT */
/* See leftovers.h. */
#include "common/leftovers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/companion.h"
#include "common/store.h"
#include "common/text.h"

/* Readers and permits need a number each. A sole holder has the number 0. */
static const char *name_for(const char *name, bool is_sole, const hf_holder *holder, char text[HF_NAME_MAX + 1])
{
    return companion_name(name, COMPANION_LEFTOVERS, is_sole ? 0 : companion_number_of(holder), text);
}

/* ---- The holder's side ------------------------------------------------------------------------------------------- */

/* The next call of leftovers_post() sees whether the companion is held. */
static void ignore_outcome(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock, (void)status, (void)grant, (void)err, (void)arg;
}

void leftovers_post(struct leftovers_notice *notice, hf_client *client, const char *name, bool is_sole,
                    const char *text)
{
    hf_holder self = {.pid = getpid()};
    char      companion[HF_NAME_MAX + 1];

    hf_dispatch(client);
    if (notice->lock != NULL && hf_left(notice->lock) > 0 && strcmp(notice->text, text) == 0)
        return;
    leftovers_withdraw(notice);
    snprintf(notice->text, sizeof(notice->text), "%s", text);
    gethostname(self.host, sizeof(self.host) - 1);
    name_for(name, is_sole, &self, companion);
    if (hf_mutex(&notice->lock, client, companion, HF_OPTIONS(.owner = HF_OWNER_HANDLE, .note = text, .derived = 1),
                 NULL) == HF_OK)
        hf_acquire_start(notice->lock, HF_FOREVER, ignore_outcome, NULL);
}

void leftovers_withdraw(struct leftovers_notice *notice)
{
    hf_free_start(notice->lock);
    notice->lock = NULL;
}

/* ---- The reader's side ------------------------------------------------------------------------------------------- */

struct grants {
    hf_entry *at;
    size_t    count;
};

/* Each grant costs a request, so the readers and permits of other programs are left out. */
static bool may_be_of_a_run(const hf_entry *entry)
{
    const hf_holder *holder = &entry->holder;

    if (!entry->held || entry->detached)
        return false;
    return entry->mode == HF_MODE_EXCLUSIVE ||
           memmem(holder->program, sizeof(holder->program), "holdfast", strlen("holdfast")) != NULL;
}

static bool add_grant(const hf_entry *entry, void *arg)
{
    struct grants *grants = arg;

    if (!may_be_of_a_run(entry))
        return true;
    hf_entry *grown = reallocarray(grants->at, grants->count + 1, sizeof(*grown));
    if (grown == NULL)
        return false;
    grants->at = grown;
    grants->at[grants->count++] = *entry;
    return true;
}

/* After a break or a crash, the companion may still be that of the previous holder. */
static bool goes_with(const hf_entry *companion, const hf_entry *grant)
{
    return companion->held && companion->holder.pid == grant->holder.pid &&
           strncmp(companion->holder.host, grant->holder.host, sizeof(grant->holder.host)) == 0;
}

int leftovers_list(hf_client *client, const char *name, leftovers_fn *each, void *arg, hf_error *err)
{
    struct grants grants = {0};
    char          text[HF_NAME_MAX + 1];
    int           status = hf_list(client, name, add_grant, &grants, err);

    for (size_t i = 0; i < grants.count && status == HF_OK; i++) {
        const hf_entry *grant = &grants.at[i];
        hf_entry        companion = {0};
        name_for(name, grant->mode == HF_MODE_EXCLUSIVE, &grant->holder, text);
        status = hf_list(client, text, companion_copy_grant, &companion, err);
        if (goes_with(&companion, grant))
            each(&companion.holder, arg);
    }
    free(grants.at);
    return store_is_down(status) ? status : HF_OK;
}

char *leftovers_describe(const hf_holder *holder)
{
    char *note = text_escape(holder->note, strnlen(holder->note, sizeof(holder->note)));
    char *host = text_escape(holder->host, strnlen(holder->host, sizeof(holder->host)));
    char *text = NULL;

    if (note != NULL && host != NULL &&
        asprintf(&text, "%s on %s", *note != '\0' ? note : "processes", *host != '\0' ? host : "the holder's host") < 0)
        text = NULL;
    free(note);
    free(host);
    return text;
}
