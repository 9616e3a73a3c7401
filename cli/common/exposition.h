/* SPDX-License-Identifier: MIT */
/* The text format of Prometheus, and files for the node exporter's textfile collector. */
#ifndef CLI_EXPOSITION_H
#define CLI_EXPOSITION_H

#include <stdbool.h>
#include <stdio.h>

#define EXPOSITION_OTHER "(other)" /* the label value of everything beyond a limit */
#define EXPOSITION_NUMBER "%.15g"

/*
 * Returns the text between the quotes of a label, or NULL if out of memory. The caller frees it. Printable UTF-8 is
 * kept in every locale, and other bytes read \xNN. Different bytes give different values, and never EXPOSITION_OTHER.
 */
char *exposition_label(const char *bytes, size_t length);

/* The same, but it hides nothing. */
char *exposition_escape(const char *bytes, size_t length);

/* Returns true if the text can stand between the quotes of a label. */
bool exposition_is_label(const char *text);

/* Prints HELP and TYPE. A name with "_total" is a counter, and any other is a gauge. */
void exposition_family(FILE *out, const char *name, const char *help);

/* Replaces a file atomically with the output of `print`. Every user may read it. Returns 0 or an errno value. */
[[nodiscard]] int exposition_save(const char *path, void (*print)(FILE *out, const void *arg), const void *arg);

#endif
