/* SPDX-License-Identifier: MIT */
/* Formatting a holder. Its strings are escaped, because another process wrote them. */
#include "core/values/holder.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/name.h"
#include "base/time/date.h"

#define YEAR_10000_S INT64_C(253402300800)
#define SINCE_SIZE 40

/* gmtime_r() takes a lock, which a forked child could inherit locked. */
static void show_since(int64_t seconds, const char *preposition, char text[SINCE_SIZE])
{
    hf__date date = hf__date_of(seconds / HF_DAY_S);
    int      second = (int)(seconds % HF_DAY_S);

    snprintf(text, SINCE_SIZE, " %s %d-%02d-%02d %02d:%02d:%02dZ", preposition, date.year, date.month, date.day,
             second / 3600, second / 60 % 60, second % 60);
}

void hf__holder_show(const hf_holder *holder, const char *preposition, char text[HF_SHOWN_HOLDER])
{
    char host[80], program[48], note[80], since[SINCE_SIZE] = "";

    hf__name_show(holder->host, strnlen(holder->host, sizeof holder->host), host, sizeof host);
    hf__name_show(holder->program, strnlen(holder->program, sizeof holder->program), program, sizeof program);
    hf__name_show(holder->note, strnlen(holder->note, sizeof holder->note), note, sizeof note);
    if (holder->since_ms > 0 && holder->since_ms / 1000 < YEAR_10000_S)
        show_since(holder->since_ms / 1000, preposition, since);
    if (host[0] == '\0' && holder->pid == 0)
        snprintf(text, HF_SHOWN_HOLDER, "another owner%s", since);
    else
        snprintf(text, HF_SHOWN_HOLDER, "%s pid %" PRId64 "%s%s%s%s%s%s", host, holder->pid,
                 program[0] != '\0' ? " " : "", program, note[0] != '\0' ? " (" : "", note, note[0] != '\0' ? ")" : "",
                 since);
}
