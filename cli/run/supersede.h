/* SPDX-License-Identifier: MIT */
/*
 * The order among callers with --supersede. The newest holds a place, which is a companion, and each newcomer removes
 * it from there. The place's note says when its holder started, because far from the store, callers that start close
 * together arrive in any order.
 */
#ifndef CLI_SUPERSEDE_H
#define CLI_SUPERSEDE_H

#include <holdfast.h>

#include "run/options.h"

#define SUPERSEDE_NOTE_SIZE 40

const char *supersede_note(const struct run_options *options, char note[SUPERSEDE_NOTE_SIZE]);

/* Returns HF_OK if it has removed the holder of the place, HF_BUSY if there was none to remove, HF_CANCELLED if the
 * holder is newer, or a failure. */
int supersede_remove_older(hf_client *client, const struct run_options *options, hf_error *err);

#endif
