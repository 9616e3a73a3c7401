/* SPDX-License-Identifier: MIT */
/* Options and client setup shared by ls, show, break and doctor. */
#ifndef CLI_ADMIN_H
#define CLI_ADMIN_H

#include <stdbool.h>

#include <holdfast.h>

struct admin_options {
    const char *subcommand;
    const char *operand; /* NAME or PATTERN; NULL: none given */
    char       *store;
    int64_t     timeout_ms; /* --timeout; 0: the library's default */
    const char *claim;      /* --claim */
    bool        json;
    bool        names;
    bool        null; /* print names unescaped and NUL-terminated */
    bool        yes;
    bool        polite;
};

/* Fills *options. Returns -1 to continue, or an exit code. `allowed` has a letter for each accepted option: j(son),
 * n(ames), 0 (null), c(laim), y(es), p(olite). */
int admin_parse(struct admin_options *options, int argc, char **argv, const char *allowed, void (*help)(void));

/* Opens the store. Returns -1 on success, or an exit code. */
int admin_open(hf_client **client, struct admin_options *options);

const char *kind_name(int kind);
const char *mode_name(int mode);

#endif
