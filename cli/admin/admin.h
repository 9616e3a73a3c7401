/* SPDX-License-Identifier: MIT */
/* Options and client setup shared by ls, show, jobs, break, renew, unlock and doctor. */
#ifndef CLI_ADMIN_H
#define CLI_ADMIN_H

#include <stdbool.h>

#include <holdfast.h>

#include "common/exit.h"
#include "common/store.h"

struct admin_options {
    const char       *subcommand;
    const char       *operand; /* NAME, PATTERN or TOKEN; NULL: none given */
    char             *store;
    char             *guards;     /* --guards: the URL of the user's database */
    int64_t           timeout_ms; /* --timeout; 0: the library's default */
    const char       *claim;      /* --claim */
    int64_t           lease_ms;   /* --lease; 0: that of the token */
    int64_t           wait_ms;    /* -w: how long to outlast an outage; -1: not given */
    int64_t           began_us;
    struct exit_codes codes;
    bool              fence;
    bool              stamp;
    bool              marks, no_marks;
    bool              follow;
    bool              deadlocks;
    bool              json;
    bool              names;
    bool              null; /* print names unescaped and NUL-terminated */
    bool              yes;
    bool              polite;

    /* doctor */
    bool  production, no_store;
    char *accepted; /* topics, with commas between them */

    /* jobs */
    bool        check, expect, forget;
    const char *every, *zone, *schedule;
    int64_t     offset_ms;
};

/* Fills *options. Returns -1 to continue, or an exit code. `allowed` has a letter for each accepted option: j(son),
 * n(ames), 0 (null), c(laim), y(es), p(olite), m(arks), M (no marks), l(ease), f(ence), s(tamp), w(ait), E,
 * F(ollow), d(eadlocks), C(heck), x (expect), g (forget), e(very), z(one), o(ffset), u (schedule), G(uards),
 * P(roduction), N (no store), A(ccept). */
[[nodiscard]] int admin_parse(struct admin_options *options, int argc, char **argv, const char *allowed,
                              void (*help)(void));

/* Returns true, after a pause, if the status is a failure that may pass and -w allows another try. */
bool admin_retry(const struct admin_options *options, int status, const hf_error *err);

struct admin_command {
    const char *allowed; /* see admin_parse() */
    void (*help)(void);
    int (*check)(struct admin_options *options); /* returns -1 to continue, or an exit code; may be NULL */
    int (*run)(hf_client *client, const struct admin_options *options);
    enum store_need need;
};

/* Parses and checks the command line, opens the store and runs the subcommand. Returns the exit code. */
[[nodiscard]] int admin_main(const struct admin_command *command, int argc, char **argv);

const char *kind_name(enum hf_kind kind);
const char *mode_name(enum hf_mode mode);

#endif
