/* SPDX-License-Identifier: MIT */
/* The bytes that `holdfast once` binds a name to with --request-file or --request-text. */
#ifndef CLI_REQUEST_H
#define CLI_REQUEST_H

#include <stddef.h>

enum request_source { REQUEST_FILE, REQUEST_TEXT };

struct request {
    char  *bytes; /* followed by a NUL; NULL: no request. The caller frees it, even after a failure */
    size_t length;
};

/* Reads the request. The file "-" is standard input, which the command can then read again. Returns -1 to continue, or
 * an exit code. */
[[nodiscard]] int request_load(struct request *request, const char *argument, enum request_source source);

#endif
