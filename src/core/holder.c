/* SPDX-License-Identifier: MIT */
/* Formatting a holder. Its strings are escaped, because another process wrote them. */
#include "core/holder.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/name.h"

void hf__holder_show(const hf_holder *holder, const char *preposition, char text[HF_SHOWN_HOLDER])
{
    char      host[80], program[48], note[80], date[24], since[40] = "";
    time_t    seconds = (time_t)(holder->since_ms / 1000);
    struct tm utc;

    hf__name_show(holder->host, strnlen(holder->host, sizeof holder->host), host, sizeof host);
    hf__name_show(holder->program, strnlen(holder->program, sizeof holder->program), program, sizeof program);
    hf__name_show(holder->note, strnlen(holder->note, sizeof holder->note), note, sizeof note);
    if (holder->since_ms > 0 && gmtime_r(&seconds, &utc) != NULL &&
        strftime(date, sizeof date, "%Y-%m-%d %H:%M:%SZ", &utc) > 0)
        snprintf(since, sizeof since, " %s %s", preposition, date);
    if (host[0] == '\0' && holder->pid == 0)
        snprintf(text, HF_SHOWN_HOLDER, "another owner%s", since);
    else
        snprintf(text, HF_SHOWN_HOLDER, "%s pid %" PRId64 "%s%s%s%s%s%s", host, holder->pid,
                 program[0] != '\0' ? " " : "", program, note[0] != '\0' ? " (" : "", note, note[0] != '\0' ? ")" : "",
                 since);
}
