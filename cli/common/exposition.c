/* SPDX-License-Identifier: MIT */
/* One malformed or duplicate line makes a collector drop a whole file, so label values are escaped without loss. */
#include "common/exposition.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <holdfast.h>

#include "common/hash.h"
#include "common/text.h"

static bool is_printable_utf8(const char *bytes, size_t length)
{
    return text_is_printable(bytes, length) && text_is_json_safe(bytes, length);
}

char *exposition_escape(const char *bytes, size_t length)
{
    bool  utf8 = is_printable_utf8(bytes, length);
    bool  reserved = length == strlen(EXPOSITION_OTHER) && memcmp(bytes, EXPOSITION_OTHER, length) == 0;
    char *text = malloc(length * 5 + 1), *out = text;

    if (text == NULL)
        return NULL;
    for (size_t i = 0; i < length; i++) {
        unsigned char c = (unsigned char)bytes[i];
        if (c < 0x20 || c == '\\' || (c >= 0x7f && !utf8) || (reserved && i == 0))
            out += sprintf(out, "\\\\x%02x", c);
        else if (c == '"')
            out = stpcpy(out, "\\\"");
        else
            *out++ = bytes[i];
    }
    *out = '\0';
    return text;
}

/* Two names may differ only in their passwords. A short hash keeps their series apart. */
char *exposition_label(const char *bytes, size_t length)
{
    char given[HF_URL_SIZE], shown[HF_URL_SIZE + sizeof("#0000")];

    snprintf(given, sizeof(given), "%.*s", (int)length, bytes);
    snprintf(shown, sizeof(shown), "%s", given);
    if (strcmp(hf_redact(shown, HF_URL_SIZE), given) == 0)
        return exposition_escape(bytes, length);
    snprintf(shown + strlen(shown), sizeof("#0000"), "#%04x", (unsigned)(fnv1a(given) & 0xffff));
    return exposition_escape(shown, strlen(shown));
}

bool exposition_is_label(const char *text)
{
    for (const char *c = text; (c = strpbrk(c, "\\\"")) != NULL; c += 2)
        if (c[0] == '"' || (c[1] != '\\' && c[1] != '"'))
            return false;
    return is_printable_utf8(text, strlen(text));
}

void exposition_family(FILE *out, const char *name, const char *help)
{
    fprintf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, strstr(name, "_total") ? "counter" : "gauge");
}

/* Closes the descriptor. Returns 0 or an errno value. */
static int fill(int fd, void (*print)(FILE *out, const void *arg), const void *arg)
{
    FILE *out = fchmod(fd, 0644) == 0 ? fdopen(fd, "w") : NULL;
    int   error = errno;

    if (out == NULL) {
        close(fd);
        return error;
    }
    print(out, arg);
    error = fflush(out) != 0 ? errno : ferror(out) ? EIO : 0;
    return fclose(out) != 0 ? errno : error;
}

int exposition_save(const char *path, void (*print)(FILE *out, const void *arg), const void *arg)
{
    char temporary[PATH_MAX]; /* does not end in .prom, so the collector ignores it */

    if (snprintf(temporary, sizeof(temporary), "%s.XXXXXX", path) >= (int)sizeof(temporary))
        return ENAMETOOLONG;
    int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = fill(fd, print, arg);
    if (error == 0 && rename(temporary, path) != 0)
        error = errno;
    if (error != 0)
        unlink(temporary);
    return error;
}
