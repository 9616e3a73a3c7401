/* SPDX-License-Identifier: MIT */
/*
 * A full result has HF_RESULT_MAX bytes. The command of every release cuts longer output to that length, and a mark has
 * no flag for it. So a full result counts as cut, unless a companion's mark says that it is whole. For --result,
 * an empty result likewise counts as missing, unless a companion's mark says that the output was empty.
 */
#ifndef CLI_FULL_RESULT_H
#define CLI_FULL_RESULT_H

#include <holdfast.h>

/* In these functions, `name` is that of the work's mark: the handle's name, or its period's. `pid` is the process id
 * under which the store lists the client. */

/* Says that the result which this process is about to store is whole, for at least keep_ms. After a failure, the
 * result only counts as cut. */
void full_result_mark_whole(hf_client *client, const char *name, int64_t pid, int64_t keep_ms);

/* Takes back what an earlier process with this process id has said. Returns the status of hf_forget(). */
[[nodiscard]] int full_result_forget(hf_client *client, const char *name, int64_t pid, hf_error *err);

/* Returns HF_OK, or the store's failure. For a stored result, `pid` is that of its mark's holder. */
[[nodiscard]] int full_result_is_whole(hf_client *client, const char *name, int64_t pid, bool *is_whole, hf_error *err);

#endif
