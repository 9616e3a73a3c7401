/* SPDX-License-Identifier: MIT */
/* The command lines of `holdfast metrics` and `holdfast top`. */
#ifndef CLI_MONITOR_OPTIONS_H
#define CLI_MONITOR_OPTIONS_H

#include <holdfast.h>

enum sort { SORT_AGE, SORT_WAITERS, SORT_LEFT, SORT_NAME, SORT_HOLDER, SORTS };

extern const char *const sort_names[SORTS];

struct monitor_options {
    char   *store; /* including its password; NULL: the default store */
    int64_t timeout_ms;
    bool    marks;

    /* metrics */
    const char *output;
    bool        no_jobs;
    const char *schedule;
    const char *label;
    const char *separators;
    size_t      depth;
    size_t      top;

    /* top */
    const char *filter;
    int64_t     interval_ms;
    enum sort   sort;
    bool        reverse;
    bool        once;
};

/* Each returns -1 to continue, or an exit code. In both cases the caller passes options->store to secret_free(). */
[[nodiscard]] int monitor_parse_metrics(struct monitor_options *options, int argc, char **argv);
[[nodiscard]] int monitor_parse_top(struct monitor_options *options, int argc, char **argv);

/* Opens the store, and removes the password from options->store. Returns -1 to continue, or an exit code. */
[[nodiscard]] int monitor_open(hf_client **client, struct monitor_options *options);

#endif
