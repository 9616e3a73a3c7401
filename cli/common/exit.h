/* SPDX-License-Identifier: MIT */
/*
 * The exit codes of holdfast itself, documented in holdfast(1). If none applies, `run` exits with the code of the
 * command.
 *
 * A function that may end the program returns either an exit code, after it has logged the reason, or -1 to
 * continue.
 */
#ifndef CLI_EXIT_H
#define CLI_EXIT_H

#include <stdbool.h>
#include <stdint.h>

enum {
    CODE_OK = 0,
    CODE_USAGE = 64,    /* invalid command line; nothing was done */
    CODE_MISMATCH = 65, /* once: the name is bound to another request */
    CODE_STORE = 69,    /* the store cannot be reached, is not built in, or refuses */
    CODE_SYSTEM = 71,   /* out of memory, processes or descriptors */
    CODE_BUSY = 75,     /* not acquired; -E sets another */
    CODE_NESTED = 76,   /* an outer run holds the lock, so the wait would never end */
    CODE_REMOVED = 77,  /* this waiter was removed by `holdfast break --claim` or --supersede */
    CODE_DANGER = 78,   /* doctor: a finding endangers locks */
    CODE_LOST = 79,     /* the lock was lost or has expired */
    CODE_GAVE_UP = 80,  /* once, wait: all tries have failed */
    CODE_CUT = 81,      /* once: the work is done, but its result is cut or missing, or its output was lost */
    CODE_OVERDUE = 82,  /* jobs --check: a job is late, overdue, given up or unknown */
    CODE_CANNOT_RUN = 126,
    CODE_NOT_FOUND = 127,
    CODE_SIGNAL = 128 /* plus the number of the signal */
};

/* Maps a failure of the library, or HF_LOST, to an exit code. */
int exit_code_of(int status);

/* The replacements of -E. All zero: none. */
struct exit_codes {
    bool    replaced[256];
    uint8_t by[256];
};

/* Adds the argument of -E: OWN=CODE, or CODE for default_own. Returns false, after logging, if it is invalid. */
[[nodiscard]] bool exit_codes_parse(struct exit_codes *codes, const char *argument, int default_own);
int                exit_codes_apply(const struct exit_codes *codes, int own);

#endif
