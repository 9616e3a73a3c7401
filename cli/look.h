/* SPDX-License-Identifier: MIT */
/* Options and client setup shared by ls, show, break and doctor. */
#ifndef CLI_LOOK_H
#define CLI_LOOK_H

#include <stdbool.h>

#include <holdfast.h>

struct look_options {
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
int look_parse(struct look_options *options, int argc, char **argv, const char *allowed, void (*help)(void));

/* Moves getopt's current argument, the value of --store, into *store. Returns -1 to continue, or an exit code. */
int look_store(const char *subcommand, char **store);

/* Logs why the store could not be opened, and returns the exit code. `removed` is from secret_was_removed(). */
int look_refused(const hf_error *err, bool removed);

/* Opens the store. Returns -1 on success, or an exit code. */
int look_open(hf_client **client, struct look_options *options);

/* Each returns an allocated cell, or NULL for an empty one. Text is escaped for JSON or for a terminal. */
char *look_text(const char *bytes, size_t length, bool json);
char *look_number(int64_t number);
char *look_known(int64_t number); /* empty for 0, which means unknown */
char *look_since(int64_t since_ms);

const char *look_kind(int kind);
const char *look_mode(int mode);

#endif
