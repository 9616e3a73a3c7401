/* SPDX-License-Identifier: MIT */
/*
 * The order among callers with --supersede, which may reach the store in any order. Two companions keep it, and their
 * notes say when a caller started and which --sequence it has.
 *
 * The newest caller holds the *place* until it ends, and a newer one removes it from there. The *record* remembers the
 * newest caller after its end. A caller takes the place, writes the record, acquires the lock, and confirms that it
 * still has the place. So it has seen the record of every caller that ran before it.
 *
 * The record is a mark that is never done, and each try replaces its note. A writer permits only one try more than it
 * has read, so a late write fails. On a store without marks, each caller leaves a read lock behind instead.
 */
#ifndef CLI_SUPERSEDE_H
#define CLI_SUPERSEDE_H

#include "run/run.h"

#define SUPERSEDE_NOTE_SIZE 96

const char *supersede_note(const struct run_options *options, char note[SUPERSEDE_NOTE_SIZE]);

/* Writes the reason into *err, and returns HF_CANCELLED. */
[[nodiscard]] int supersede_give_way(const struct run *run, hf_error *err);

/* Returns HF_OK if it has removed the holder of the place, HF_BUSY if there was none to remove, HF_CANCELLED if this
 * caller is superseded, or a failure. */
[[nodiscard]] int supersede_remove_older(const struct run *run, hf_error *err);

/* Reads the record, and makes a handle whose grant writes this caller into it. That acquire returns HF_GAVE_UP if the
 * record has changed meanwhile. Returns HF_OK, HF_CANCELLED if this caller is superseded, or a failure. */
[[nodiscard]] int supersede_open_record(const struct run *run, hf_lock **record, hf_error *err);

/* Warns if this caller has taken longer to reach the store than a newer one is remembered. */
void supersede_warn_if_late(const struct run *run, int64_t remembered_ms);

#endif
