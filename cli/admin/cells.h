/* SPDX-License-Identifier: MIT */
/* The columns that the tables of ls, show and jobs share. */
#ifndef CLI_CELLS_H
#define CLI_CELLS_H

#include <holdfast.h>

#include "base/array.h"
#include "common/table.h"

/* clang-format off */
#define HOLDER_COLUMNS {"HOST", TABLE_TEXT}, {"PID", TABLE_NUMBER}, {"PROGRAM", TABLE_TEXT}, {"NOTE", TABLE_TEXT}, \
                       {"SINCE", TABLE_TEXT}, {"LEFT", TABLE_NUMBER}
#define HOLDER_KEYS {"host", TABLE_TEXT}, {"pid", TABLE_NUMBER}, {"program", TABLE_TEXT}, {"note", TABLE_TEXT}, \
                    {"since_ms", TABLE_NUMBER}, {"left_ms", TABLE_NUMBER}
/* clang-format on */
#define HOLDER_CELLS 6

/* These fill the cells of HOLDER_COLUMNS and of HOLDER_KEYS. */
void cells_holder_text(char *cells[HOLDER_CELLS], const hf_holder *holder, bool detached);
void cells_holder_json(char *cells[HOLDER_CELLS], const hf_holder *holder);

/* For JSON in milliseconds, and otherwise with units. Empty if it is negative, which means unknown. */
char *cell_duration(int64_t duration_ms, bool json);

/* Empty unless JSON cannot carry the name exactly. */
char *cell_name_hex(const char *name, size_t length);

#endif
