/* SPDX-License-Identifier: MIT */
/* The store URL on the command line and in messages. */
#ifndef CLI_STORE_H
#define CLI_STORE_H

#include <stdint.h>

#include <holdfast.h>

/* Moves getopt's current argument, the value of --store, into *store. Returns -1 to continue, or an exit code. */
[[nodiscard]] int store_parse_option(const char *subcommand, char **store);

/* What a subcommand does if no store is named. */
enum store_need {
    STORE_OR_LOCAL, /* it uses the user's local file, unless that is surely a mistake */
    STORE_NAMED,    /* it fails, because it exists for several hosts */
    STORE_ANY,      /* it uses the local file, and reports a mistake by itself */
};

/* Chooses the store. *url is that of --store, or NULL, and gets the chosen URL. No child inherits the password of
 * $HOLDFAST_STORE afterwards, even with --store. Returns -1 to continue, or an exit code. */
[[nodiscard]] int store_choose(char **url, enum store_need need);

/* Where store_choose() has found the URL. */
struct store_origin {
    const char *name;         /* "--store", "HOLDFAST_STORE" or the file's; NULL if no store is named */
    bool        is_file;      /* it is the store file */
    bool        has_password; /* in that file's URL */
    char        mistake[128]; /* why the unnamed file is unfit here, or empty */
};

struct store_origin store_origin(void);

/* Returns true for an outage: the store is unreachable, or has no majority of its servers. */
bool store_is_down(int status);

/* Which failures of the store a caller outlasts. The library has the same rule inside one acquire (contract 31). */
enum patience : uint8_t {
    PATIENCE_FRESH, /* only an outage. A store that refuses a first request may be the wrong one, so the user is told */
    PATIENCE_BEGUN, /* also a store that is full or read-only, because the caller has waited or holds something */
};

/* Returns true if a caller with this patience should repeat its request. `err` is read only after a failure. */
bool store_may_recover(int status, const hf_error *err, enum patience patience);

/* Returns how long a password file or kubeconfig that is a pipe may take, with this -w; 0: any time. */
int64_t store_pipe_wait_ms(int64_t wait_ms);

/* Logs why the store could not be opened, and returns the exit code. `removed` is from secret_was_removed(). */
[[nodiscard]] int store_log_open_error(const hf_error *err, bool removed);

/* Returns the escaped store URL, or NULL if out of memory. The caller frees it. Messages include the URL because
 * each user has a separate local file. */
char *store_describe(const hf_client *client);

#define STORE_HIDDEN_WAITERS_TEXT "more may wait inside each program; see its metric holdfast_client_waiting"

/* Returns true for Redis and Redlock, which do not see the callers in a client's local queue. */
bool store_hides_waiters(const char *url);

/* Says so below a listing, but only on a terminal, since scripts read the table and cron mails each message. */
void store_note_hidden_waiters(const hf_client *client);

#endif
