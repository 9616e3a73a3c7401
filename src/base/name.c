/* SPDX-License-Identifier: MIT */
/* Checking, ordering and showing names. */
#include "base/name.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"

int hf__name_check(const char *name, size_t len, hf_error *err)
{
    if (name == NULL || len == 0)
        return hf__fail(err, HF_EINVALID, "a lock needs a name of 1 to %d bytes, this one is empty", HF_NAME_MAX);
    if (len > HF_NAME_MAX)
        return hf__fail(err, HF_EINVALID, "a name has at most %d bytes, this one has %zu", HF_NAME_MAX, len);
    if (memchr(name, '\0', len) != NULL)
        return hf__fail(err, HF_EINVALID, "a name may not contain a NUL byte");
    return HF_OK;
}

int hf__name_check_reserved(const char *name, size_t len, hf_error *err)
{
    char shown[HF_SHOWN_NAME];

    if (memmem(name, len, HF_RESERVED, strlen(HF_RESERVED)) == NULL)
        return HF_OK;
    return hf__fail(err, HF_EINVALID,
                    "\"%s\" contains \"" HF_RESERVED "\", which is reserved for Holdfast's own names; choose another",
                    hf__name_show(name, len, shown, sizeof shown));
}

int hf__name_compare(const char *a, size_t a_len, const char *b, size_t b_len)
{
    int order = memcmp(a, b, a_len < b_len ? a_len : b_len);

    return order != 0 ? order : (a_len > b_len) - (a_len < b_len);
}

bool hf__name_has_prefix(const char *name, size_t len, const char *prefix)
{
    return prefix == NULL || (strlen(prefix) <= len && memcmp(name, prefix, strlen(prefix)) == 0);
}

const char *hf__name_show(const char *name, size_t len, char *text, size_t size)
{
    size_t used = 0;

    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)name[i];
        bool          plain = c >= ' ' && c < 0x7f && c != '\\';
        if (used + (plain ? 1 : 4) + 4 > size) {
            snprintf(text + used, size - used, "...");
            return text;
        }
        if (plain)
            text[used++] = (char)c;
        else
            used += (size_t)snprintf(text + used, size - used, "\\x%02x", c);
    }
    text[used] = '\0';
    return text;
}

void hf__names_show(char text[HF_SHOWN_NAMES], const char *const names[], size_t count)
{
    char   name[HF_SHOWN_NAME];
    size_t len = 0, i = 0;

    for (; i < count; i++) {
        hf__name_show(names[i], strlen(names[i]), name, sizeof name);
        if (len + strlen(name) > sizeof name)
            break;
        len += (size_t)snprintf(text + len, HF_SHOWN_NAMES - len, "%s\"%s\"", i > 0 ? ", " : "", name);
    }
    if (i < count)
        snprintf(text + len, HF_SHOWN_NAMES - len, " and %zu more", count - i);
}
