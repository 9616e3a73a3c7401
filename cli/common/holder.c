/* SPDX-License-Identifier: MIT */
/* Formats holders for messages. Every field comes from the store and is untrusted. */
#include "common/holder.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/text.h"

const char *holder_time(int64_t since_ms, char *text, size_t size)
{
    time_t    then = (time_t)(since_ms / 1000), now = time(NULL);
    struct tm then_tm, now_tm;

    if (localtime_r(&then, &then_tm) == NULL || localtime_r(&now, &now_tm) == NULL) {
        snprintf(text, size, "?");
        return text;
    }
    bool today = then_tm.tm_yday == now_tm.tm_yday && then_tm.tm_year == now_tm.tm_year;
    strftime(text, size, today ? "%H:%M:%S" : "%Y-%m-%d %H:%M:%S", &then_tm);
    return text;
}

static char *escape_field(const char *field, size_t size)
{
    return text_escape(field, strnlen(field, size));
}

/* A full note may be a URL that was cut off before its '@'. The dots tell hf_redact() of that cut. */
static char *escape_note(const hf_holder *holder)
{
    char   cut[sizeof(holder->note) + sizeof("...")], shown[sizeof(cut)];
    size_t length = strnlen(holder->note, sizeof(holder->note));

    snprintf(cut, sizeof(cut), "%.*s...", (int)length, holder->note);
    memcpy(shown, cut, strlen(cut) + 1);
    if (length + 1 >= sizeof(holder->note) && strcmp(hf_redact(shown, sizeof(shown)), cut) != 0)
        return escape_field(shown, sizeof(shown));
    return escape_field(holder->note, sizeof(holder->note));
}

static char *format(const hf_holder *holder, const char *preposition)
{
    char *host = escape_field(holder->host, sizeof(holder->host));
    char *program = escape_field(holder->program, sizeof(holder->program));
    char *note = escape_note(holder);
    char *text = NULL, since[40] = "", at[32], pid[24] = "";

    if (holder->since_ms > 0)
        snprintf(since, sizeof(since), " %s %s", preposition, holder_time(holder->since_ms, at, sizeof(at)));
    if (holder->pid > 0)
        snprintf(pid, sizeof(pid), ":%" PRId64, holder->pid);
    if (host != NULL && program != NULL && note != NULL) {
        bool both = *program != '\0' && *note != '\0', any = *program != '\0' || *note != '\0';
        if (asprintf(&text, "by %s%s%s%s%s%s%s%s", *host != '\0' ? host : "an unknown host", pid, any ? " (" : "",
                     program, both ? ", " : "", note, any ? ")" : "", since) < 0)
            text = NULL;
    }
    free(host);
    free(program);
    free(note);
    return text;
}

char *holder_format(const hf_holder *holder)
{
    return format(holder, "since");
}

char *holder_format_at(const hf_holder *holder)
{
    return format(holder, "at");
}
