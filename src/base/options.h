/* SPDX-License-Identifier: MIT */
/*
 * Option structs begin with their size. A shorter struct, from an older header, leaves the other options at their
 * defaults. A longer struct, from a newer header, is refused if it sets an option that this library does not know.
 */
#ifndef HF_BASE_OPTIONS_H
#define HF_BASE_OPTIONS_H

#include <stddef.h>

#include <holdfast.h>

/* Copies the caller's struct `from` (NULL: all defaults) to `to`, of `size` bytes. Returns HF_OK or HF_EINVALID. */
[[nodiscard]] int hf__options_copy(void *to, size_t size, const void *from, const char *what, hf_error *err);

#endif
