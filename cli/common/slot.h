/* SPDX-License-Identifier: MIT */
/*
 * A slot is a numbered mutex that accompanies a lock, such as "gpus#holdfast-permit-0". Slots give permits their
 * numbers and --queue its places, on every store. Listings leave them out.
 */
#ifndef CLI_SLOT_H
#define CLI_SLOT_H

#include <holdfast.h>

#define SLOT_WEIGHT_MAX 16 /* a heavier grant gets no numbers, since each number costs a lock */

enum slot_kind { SLOT_PERMIT, SLOT_QUEUE };

/* Writes the name of a slot into `text`, and returns it. Clients of all versions must agree on these names. */
const char *slot_name(const char *lock_name, enum slot_kind kind, int64_t number, char text[HF_NAME_MAX + 1]);

bool slot_is_name(const char *name, size_t length);

/* Frees the numbers of broken permits. Otherwise, or if this fails, the next holder waits until the old one notices. */
void slot_break_permits(hf_client *client, const char *lock_name, const hf_entry *broken, size_t count);

#endif
