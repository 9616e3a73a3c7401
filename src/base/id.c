/* SPDX-License-Identifier: MIT */
/* Random ids and their hexadecimal form. */
#include "base/id.h"

#include <string.h>

#include "base/hex.h"
#include "base/os/system.h"

static bool (*fill)(void *bytes, size_t count) = hf__os_random;

void hf__random_replace(bool (*other)(void *bytes, size_t count))
{
    fill = other != NULL ? other : hf__os_random;
}

bool hf__random_fill(void *bytes, size_t count)
{
    return fill(bytes, count);
}

bool hf__id_random(hf_id *id)
{
    return fill(id->bytes, sizeof id->bytes);
}

int64_t hf__random_below(int64_t bound)
{
    uint64_t value;

    if (bound <= 0 || !fill(&value, sizeof value))
        return 0;
    return (int64_t)(value % (uint64_t)bound);
}

void hf__id_hex(const hf_id *id, char hex[HF_ID_HEX])
{
    hf__hex_write(hex, id->bytes, sizeof id->bytes);
}

char *hf__id_uuid(const hf_id *id, char text[HF_ID_UUID])
{
    static const size_t groups[] = {4, 2, 2, 2, 6};

    for (size_t i = 0, at = 0; at < sizeof id->bytes; at += groups[i++]) {
        if (i > 0)
            *text++ = '-';
        text = hf__hex_write(text, id->bytes + at, groups[i]);
    }
    return text;
}

bool hf__id_parse(hf_id *id, const char *hex)
{
    return strlen(hex) == HF_ID_HEX - 1 && hf__hex_read(id->bytes, sizeof id->bytes, hex);
}

bool hf__id_equal(const hf_id *a, const hf_id *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}
