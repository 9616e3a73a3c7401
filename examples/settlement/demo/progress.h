/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_PROGRESS_H
#define SETTLEMENT_PROGRESS_H

/* Shows the progress of a run: one updating line on a terminal, otherwise a line per quarter. */
#include <stdbool.h>
#include <stdint.h>

struct progress {
    const char *title;
    int64_t     total;
    int64_t     started_ms;
    int64_t     shown_ms; /* when the line was drawn last */
    int         quarter;
    bool        quiet, terminal;
};

void progress_begin(struct progress *progress, const char *title, int64_t total, bool quiet);
void progress_show(struct progress *progress, int64_t done);
void progress_end(struct progress *progress, int64_t done);

/* Prints a message on a separate line. */
__attribute__((format(printf, 2, 3))) void progress_note(struct progress *progress, const char *format, ...);

#endif
