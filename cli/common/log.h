/* SPDX-License-Identifier: MIT */
/* Messages to the user: one line each on standard error, prefixed with "holdfast: ", and without passwords. */
#ifndef CLI_LOG_H
#define CLI_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast.h>

void log_message(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Writes text without prefix and newline. */
void log_raw(const char *text);

/* Starts the writer thread. From then on, logging never blocks. Returns false and sets errno on failure. */
[[nodiscard]] bool log_start_thread(void);

/* Waits until all queued text is written. Returns false on timeout. */
bool log_flush(int64_t max_ms);

/* Logs an error of the library and returns the exit code for it. */
[[nodiscard]] int log_error(const hf_error *err);

/* Logs "what: " and the text of errno. Returns CODE_SYSTEM. */
int log_errno(const char *what);

/* Points to --help, after getopt has printed its own error. Returns CODE_USAGE. */
[[nodiscard]] int log_help_hint(const char *subcommand);

/* Logs a usage error and points to --help. Returns CODE_USAGE. */
[[nodiscard]] int log_usage(const char *subcommand, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Writes everything, even to a non-blocking descriptor. Returns 0 or an errno value. */
[[nodiscard]] int write_all(int fd, const char *text, size_t length);

#endif
