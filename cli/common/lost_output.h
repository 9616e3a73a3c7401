/* SPDX-License-Identifier: MIT */
/* If `once` could not write the output of work that is done, the note of the mark says so, and why. */
#ifndef CLI_LOST_OUTPUT_H
#define CLI_LOST_OUTPUT_H

#include <holdfast.h>

#define LOST_OUTPUT_REMEDY                                                                                             \
    "run the job again with --force, or print its first 64 KiB with --result if it ran with that option"

bool lost_output(const hf_holder *writer);

/* Reads the mark of this name, unless the name is empty. Returns HF_OK or a failure. */
[[nodiscard]] int lost_output_of(hf_client *client, const char *name, bool *lost, hf_error *err);

#endif
