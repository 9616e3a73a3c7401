/* SPDX-License-Identifier: MIT */
/* A companion's name begins with the lock's name, so that access rules for a prefix cover both. */
#include "common/companion.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/hash.h"

#define STEM_MAX 960         /* a longer name is cut here, and its hash is appended */
#define NUMBERS_SEARCHED 256 /* a higher number stays taken until its holder notices the break */
#define HOST_NUMBERS 1000000
#define PID_NUMBERS 10000000

static const char *const suffixes[] = {
    [COMPANION_PERMIT] = "#holdfast-permit-", [COMPANION_QUEUE] = "#holdfast-queue-",
    [COMPANION_INSIDE] = "#holdfast-inside-", [COMPANION_WHOLE] = "#holdfast-whole-",
    [COMPANION_NEWEST] = "#holdfast-newest-", [COMPANION_LEFTOVERS] = "#leftovers#holdfast-permit-"};

const char *companion_name(const char *lock_name, enum companion_kind kind, int64_t number, char text[HF_NAME_MAX + 1])
{
    char hash[17] = "";

    if (strlen(lock_name) > STEM_MAX)
        snprintf(hash, sizeof(hash), "%016" PRIx64, fnv1a(lock_name));
    snprintf(text, HF_NAME_MAX + 1, "%.*s%s%s%" PRId64, STEM_MAX, lock_name, hash, suffixes[kind], number);
    return text;
}

int64_t companion_number_of(const hf_holder *holder)
{
    char host[sizeof(holder->host) + 1];

    snprintf(host, sizeof(host), "%.*s", (int)sizeof(holder->host), holder->host);
    return (int64_t)(fnv1a(host) % HOST_NUMBERS) * PID_NUMBERS + holder->pid % PID_NUMBERS;
}

static bool ends_with(const char *name, size_t length, const char *suffix)
{
    return length > strlen(suffix) && memcmp(name + length - strlen(suffix), suffix, strlen(suffix)) == 0;
}

/* Returns where the number begins, or 0 if the name is not of this kind. */
static size_t number_at(const char *name, size_t length, enum companion_kind kind)
{
    size_t end = length;

    while (end > 0 && name[end - 1] >= '0' && name[end - 1] <= '9')
        end--;
    return end < length && ends_with(name, end, suffixes[kind]) ? end : 0;
}

bool companion_is_name(const char *name, size_t length)
{
    for (enum companion_kind kind = 0; kind < COMPANION_KINDS; kind++)
        if (number_at(name, length, (enum companion_kind)kind) > 0)
            return true;
    return false;
}

bool companion_read_number(const char *name, enum companion_kind kind, int64_t *number)
{
    size_t at = number_at(name, strlen(name), kind);

    if (at > 0)
        *number = strtoll(name + at, NULL, 10);
    return at > 0;
}

static bool may_have_numbers(const hf_entry *entry)
{
    return entry->held && entry->mode == HF_MODE_COUNTED && entry->weight <= COMPANION_WEIGHT_MAX && !entry->detached &&
           entry->holder.pid > 0;
}

static bool is_among(const hf_holder *holder, const hf_entry *entries, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const hf_holder *other = &entries[i].holder;
        if (other->pid == holder->pid && strncmp(other->host, holder->host, sizeof(holder->host)) == 0)
            return true;
    }
    return false;
}

bool companion_copy_grant(const hf_entry *entry, void *arg)
{
    *(hf_entry *)arg = *entry;
    return !entry->held;
}

struct search {
    const hf_holder *holder;
    bool             found;
};

static bool find_holder(const hf_entry *entry, void *arg)
{
    struct search *search = arg;

    search->found = entry->held && is_among(search->holder, entry, 1);
    return !search->found;
}

/* Containers can share a host name and a pid, so a number may belong to another holder than the broken one. */
static bool may_hold_permit(hf_client *client, const char *lock_name, const hf_holder *holder)
{
    struct search search = {.holder = holder};

    return hf_list(client, lock_name, find_holder, &search, NULL) != HF_OK || search.found;
}

void companion_break_permits(hf_client *client, const char *lock_name, const hf_entry *broken, size_t count)
{
    char    name[HF_NAME_MAX + 1];
    int64_t missing = 0;
    int     status = HF_OK;

    for (size_t i = 0; i < count; i++)
        missing += may_have_numbers(&broken[i]) ? broken[i].weight : 0;
    for (int i = 0; status == HF_OK && missing > 0 && i < broken[0].limit && i < NUMBERS_SEARCHED; i++) {
        hf_entry companion = {0};
        status = hf_list(client, companion_name(lock_name, COMPANION_PERMIT, i, name), companion_copy_grant, &companion,
                         NULL);
        if (companion.held && is_among(&companion.holder, broken, count) &&
            !may_hold_permit(client, lock_name, &companion.holder)) {
            status = hf_break(client, name, companion.claim, NULL, NULL);
            missing--;
        }
    }
}
