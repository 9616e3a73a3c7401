/* SPDX-License-Identifier: MIT */
/* Formats holders and names as table cells. */
#include "admin/cells.h"

#include <string.h>

#include "common/duration.h"
#include "common/text.h"

/* It replaces the program, which has exited. It is one word, so that scripts find the other columns in their place. */
#define DETACHED "token:not-renewed"

static char *field(const char *text, size_t size, bool json)
{
    return cell_text(text, strnlen(text, size), json);
}

void cells_holder_text(char *cells[HOLDER_CELLS], const hf_holder *holder, bool detached)
{
    char left[40];

    cells[0] = field(holder->host, sizeof(holder->host), false);
    cells[1] = cell_positive(holder->pid);
    cells[2] = detached ? strdup(DETACHED) : field(holder->program, sizeof(holder->program), false);
    cells[3] = field(holder->note, sizeof(holder->note), false);
    cells[4] = cell_time(holder->since_ms);
    cells[5] = strdup(duration_format(holder->left_ms, left, sizeof(left)));
}

void cells_holder_json(char *cells[HOLDER_CELLS], const hf_holder *holder)
{
    cells[0] = field(holder->host, sizeof(holder->host), true);
    cells[1] = cell_positive(holder->pid);
    cells[2] = field(holder->program, sizeof(holder->program), true);
    cells[3] = field(holder->note, sizeof(holder->note), true);
    cells[4] = cell_positive(holder->since_ms);
    cells[5] = cell_number(holder->left_ms);
}

char *cell_duration(int64_t duration_ms, bool json)
{
    char text[40];

    if (duration_ms < 0)
        return NULL;
    return json ? cell_number(duration_ms) : strdup(duration_format(duration_ms, text, sizeof(text)));
}

char *cell_name_hex(const char *name, size_t length)
{
    return text_is_json_safe(name, length) ? NULL : text_hex(name, length);
}
