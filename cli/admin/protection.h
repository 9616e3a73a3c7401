/* SPDX-License-Identifier: MIT */
/* The triggers that protect a table on MySQL, where no routine can create a trigger. */
#ifndef CLI_PROTECTION_H
#define CLI_PROTECTION_H

#include <stdbool.h>
#include <stddef.h>

enum operation { OPERATION_INSERT, OPERATION_UPDATE, OPERATION_DELETE, OPERATION_COUNT };
enum protection_mode { PROTECTION_REFUSE, PROTECTION_WARN, PROTECTION_OFF, PROTECTION_MODE_COUNT };

extern const char *const operation_names[OPERATION_COUNT];

struct protection {
    const char          *table;
    const char          *lock;       /* an SQL expression over ROW, or NULL if any lock or key will do */
    unsigned             operations; /* one bit for each; 0 means all */
    const char         **columns;    /* an update is checked only if it changes one of these, if there are any */
    size_t               column_count;
    enum protection_mode mode;
};

/* Returns what is wrong with the protection, or NULL. The server checks the names and the expression. */
const char *protection_fault(const struct protection *protection);

/* Prints a script for MySQL's shell, which replaces the table's protection. */
void protection_print(const struct protection *protection);

#endif
