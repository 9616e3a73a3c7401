/* SPDX-License-Identifier: MIT */
/* The command line of `holdfast run`, `once`, `lock` and `wait`. */
#ifndef CLI_OPTIONS_H
#define CLI_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/exit.h"
#include "run/guardian/guardian.h"
#include "run/options/request.h"

enum run_mode { MODE_RUN, MODE_ONCE, MODE_LOCK, MODE_WAIT };
enum run_kind { RUN_MUTEX, RUN_READER, RUN_WRITER, RUN_SEMAPHORE };

struct run_options {
    const char       *subcommand;
    enum run_mode     mode;
    const char       *name;
    char            **argv;         /* the command; ends with NULL */
    char             *shell[4];     /* storage for argv with -c */
    bool              bare_command; /* neither -- nor -c precedes it */
    char             *on_end[4];    /* the command of --on-end; all NULL without it */
    const char       *metrics_dir;
    const char       *probe_file;
    char             *store; /* --store, including its password, or NULL; free with secret_free() */
    const char       *note;
    enum run_kind     kind;
    bool              fair;
    bool              revocable;
    bool              verbose;
    bool              quiet;
    bool              standby;
    bool              forking;
    bool              kill_leftovers;
    bool              require_shared;
    bool              supersede;
    int64_t           started_ms;     /* with --supersede: the wall clock at the start of the call */
    int64_t           sequence;       /* -1: none */
    uint32_t          reload_signals; /* 1 << number for each */
    uint32_t          master_signals; /* the same for --reload-master */
    int64_t           queue;          /* -1: no limit */
    int64_t           permits;
    int64_t           weight;
    int64_t           wait_ms;           /* may be HF_NOWAIT or HF_FOREVER */
    int64_t           server_timeout_ms; /* 0: the URL's, or the library's default */
    int64_t           min_hold_ms;       /* --at-least */
    int64_t           max_hold_ms;
    int64_t           lease_ms;    /* 0: the lease is renewed */
    int64_t           watchdog_ms; /* 0: the library's default */
    int64_t           grace_ms;    /* --grace, or its default */
    enum loss_policy  policy;
    struct exit_codes codes;

    /* once */
    const char         *every;
    const char         *zone;
    const char         *period; /* a label */
    int64_t             offset_ms;
    int64_t             called_ms; /* the start of the call, which decides periods */
    int64_t             keep_ms;   /* 0 needs `every` */
    int64_t             tries;
    const char         *request;
    enum request_source request_source;
    bool                force;
    bool                result;

    /* wait, and once with --after */
    const char **works; /* allocated */
    size_t       work_count;
    int64_t      count; /* 0: all */

    /* lock */
    int64_t token_lease_ms; /* its --lease */
    bool    fence;
};

/* argv[0] is the subcommand. Returns -1 to continue, or the exit code after --help or a usage error. */
[[nodiscard]] int options_parse(struct run_options *options, int argc, char **argv);

/* Returns the name by which --reload-signal knows a signal. */
const char *options_signal_name(int number);

/* Applies -E to one of holdfast's own exit codes. */
int options_code(const struct run_options *options, int own);

/* Returns how long a grant lasts without a renewal. The grace period is limited to a third of that. */
int64_t options_lease_ms(const struct run_options *options);

/* Returns how long before its deadline the lock counts as lost. The client renews earlier by a part of that. */
int64_t options_lead_ms(const struct run_options *options);

/* Returns the client's watchdog, from which etcd and ZooKeeper derive the time that a dead holder blocks others. */
int64_t options_watchdog_ms(const struct run_options *options);

/* Returns the lease of a companion that is renewed: that watchdog, or the library's default. */
int64_t options_renewed_lease_ms(const struct run_options *options);

#endif
