/* SPDX-License-Identifier: MIT */
/*
 * The file that "sqlite:" names. It follows the user's account, because cron lacks a login shell's variables.
 *
 * Releases up to 0.9 take the place from $XDG_STATE_HOME or $HOME, and follow a symbolic link there. If the two places
 * differ, the one without a file therefore gets a link to the other, and all releases use the same file.
 */
#ifndef HF_STORES_SQLITE_DEFAULT_PATH_H
#define HF_STORES_SQLITE_DEFAULT_PATH_H

#include <limits.h>

#include <holdfast.h>

/* Returns HF_OK, HF_EINVALID if the user has no home, or HF_EREFUSED if both places have a file. */
[[nodiscard]] int hf__sqlite_default_path(char path[PATH_MAX], hf_error *err);

/* Creates a folder and its ancestors, for this user alone. A failure truncates `folder`. */
[[nodiscard]] int hf__sqlite_make_folders(char *folder, hf_error *err);

#endif
