/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_FOLDER_H
#define SETTLEMENT_FOLDER_H

/* The demo's temporary folder, accessible only to the current user. */
#include <limits.h>
#include <stdbool.h>

/* Creates a folder in `base`. If `base` is NULL, tries $TMPDIR, the build folder and /tmp. Unless `keep` is set, the
 * folder is removed at exit, also after die(). */
void folder_create(char folder[PATH_MAX], const char *base, bool keep);

/* Creates the subfolder `name`, and writes its path to `subfolder`. */
void folder_create_child(char subfolder[PATH_MAX], const char *folder, const char *name);

#endif
