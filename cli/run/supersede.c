/* SPDX-License-Identifier: MIT */
/* See supersede.h. */
#include "run/supersede.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/clock.h"
#include "common/companion.h"

const char *supersede_note(const struct run_options *options, char note[SUPERSEDE_NOTE_SIZE])
{
    snprintf(note, SUPERSEDE_NOTE_SIZE, "started %" PRId64, options->started_ms);
    return note;
}

static bool copy_holder(const hf_entry *entry, void *copy)
{
    *(hf_entry *)copy = *entry;
    return !entry->held;
}

/* A start that lies in the future comes from a clock that is ahead, and proves nothing. */
static bool is_newer(const hf_holder *holder, const struct run_options *options)
{
    int64_t started_ms;

    /* NOLINTNEXTLINE(cert-err34-c): 18 digits cannot overflow */
    return sscanf(holder->note, "started %18" SCNd64, &started_ms) == 1 && started_ms > options->started_ms &&
           started_ms <= clock_epoch_ms();
}

int supersede_remove_older(hf_client *client, const struct run_options *options, hf_error *err)
{
    char     name[HF_NAME_MAX + 1];
    hf_entry entry = {.held = false};
    int64_t  removed = 0;
    int status = hf_list(client, companion_name(options->name, COMPANION_QUEUE, 0, name), copy_holder, &entry, err);

    if (status == HF_OK && entry.held && is_newer(&entry.holder, options))
        return HF_CANCELLED;
    if (status == HF_OK && entry.held)
        status = hf_break(client, name, entry.claim, &removed, err);
    return status == HF_OK && removed == 0 ? HF_BUSY : status;
}
