/* SPDX-License-Identifier: MIT */
/* A slot's name begins with the lock's name, so that access rules for a prefix cover both. */
#include "common/slot.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define STEM_MAX 960 /* a longer name is cut here, and its hash is appended */

static const char *const suffixes[] = {[SLOT_PERMIT] = "#holdfast-permit-", [SLOT_QUEUE] = "#holdfast-queue-"};

static uint64_t fnv1a(const char *text)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    for (; *text != '\0'; text++)
        hash = (hash ^ (unsigned char)*text) * UINT64_C(0x100000001b3);
    return hash;
}

const char *slot_name(const char *lock_name, enum slot_kind kind, int64_t number, char text[HF_NAME_MAX + 1])
{
    char hash[17] = "";

    if (strlen(lock_name) > STEM_MAX)
        snprintf(hash, sizeof(hash), "%016" PRIx64, fnv1a(lock_name));
    snprintf(text, HF_NAME_MAX + 1, "%.*s%s%s%" PRId64, STEM_MAX, lock_name, hash, suffixes[kind], number);
    return text;
}

static bool ends_with(const char *name, size_t length, const char *suffix)
{
    return length > strlen(suffix) && memcmp(name + length - strlen(suffix), suffix, strlen(suffix)) == 0;
}

bool slot_is_name(const char *name, size_t length)
{
    size_t end = length;

    while (end > 0 && name[end - 1] >= '0' && name[end - 1] <= '9')
        end--;
    return end < length && (ends_with(name, end, suffixes[SLOT_PERMIT]) || ends_with(name, end, suffixes[SLOT_QUEUE]));
}
