/* SPDX-License-Identifier: MIT */
/* The bytes that `holdfast once --request` binds a name to. */
#ifndef CLI_REQUEST_H
#define CLI_REQUEST_H

#include <stdbool.h>
#include <stddef.h>

enum request_source { REQUEST_FILE_OR_TEXT, REQUEST_FILE, REQUEST_TEXT };

struct request {
    char  *bytes; /* followed by a NUL; NULL: no request. The caller frees it, even after a failure */
    size_t length;
    bool   guessed_text; /* the argument of --request named no file */
};

/* Reads the request. The file "-" is standard input, which the command can then read again. Returns -1 to continue, or
 * an exit code. */
int request_load(struct request *request, const char *argument, enum request_source source);

/* Returns true for an argument such as "./order", "order.json" or "inbox/1", if its directory exists. */
bool request_looks_like_file(const char *argument);

#endif
