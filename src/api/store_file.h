/* SPDX-License-Identifier: MIT */
/* The file in which a machine names its store. hf_read_store_file() reads it. */
#ifndef HF_API_STORE_FILE_H
#define HF_API_STORE_FILE_H

#include <holdfast.h>

/* Puts the file's name before the text of `err`, which may be NULL. */
void hf__store_file_blame(const char *path, hf_error *err);

#endif
