/* SPDX-License-Identifier: MIT */
#include "transaction/values/digests.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/hex.h"
#include "base/name.h"

int hf__names_check(const char *const names[], size_t count, hf_error *err)
{
    int status = HF_OK;

    for (size_t i = 0; i < count && status == HF_OK; i++) {
        size_t len = names[i] != NULL ? strlen(names[i]) : 0;
        if ((status = hf__name_check(names[i], len, err)) == HF_OK)
            status = hf__name_check_reserved(names[i], len, err);
    }
    return status;
}

static int compare(const void *a, const void *b)
{
    return memcmp(a, b, HF_NAME_DIGITS);
}

static bool add_sorted(hf__buffer *list, const char *const names[], size_t count)
{
    char (*digests)[HF_DIGEST_HEX] = calloc(count, sizeof *digests);

    if (digests == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        hf__hex_digest(digests[i], names[i], strlen(names[i]));
    qsort(digests, count, sizeof *digests, compare);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || compare(digests[i - 1], digests[i]) != 0)
            hf__buffer_print(list, "%s%.*s", i > 0 ? "," : "", HF_NAME_DIGITS, digests[i]);
    free(digests);
    return !list->failed;
}

int hf__digests_of(hf__buffer *list, const char *const names[], size_t count, hf_error *err)
{
    if (names == NULL || count == 0)
        return hf__fail(err, HF_EINVALID, "a transaction lock needs at least one name");
    if (hf__names_check(names, count, err) != HF_OK)
        return HF_EINVALID;
    return add_sorted(list, names, count) ? HF_OK : hf__fail(err, HF_EEXHAUSTED, "out of memory for the names");
}
