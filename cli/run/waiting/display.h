/* SPDX-License-Identifier: MIT */
/* The status line that `holdfast run` shows while it waits for the lock. */
#ifndef CLI_DISPLAY_H
#define CLI_DISPLAY_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast.h>

struct display {
    hf_client  *client;
    const char *name;
    const char *escaped_name;
    const char *store; /* the store URL, escaped */
    bool        live;  /* redraw the line on a terminal */
    bool        once;  /* print the line once: --verbose without a terminal */
    bool        drawn;
    bool        awaits_replicas; /* at the last check or update */
    int64_t     began_us;
    int64_t     next_us;  /* time of the next update; INT64_MAX: never */
    int64_t     store_us; /* time of the next check whether the store responds */
    int64_t     asked_us; /* time of the last known request */
    uint64_t    attempts; /* the client's counters at the last check */
    uint64_t    server_errors;
    int         failed_checks; /* consecutive checks that found it unresponsive */
    char       *summary;       /* result of the last query: holder and queue position */
};

void display_begin(struct display *display, hf_client *client, const char *name, const char *escaped_name,
                   const char *store, bool verbose);

/* Updates the line if it is due. Logs once when the store stops responding, and once when it recovers. Returns the
 * milliseconds until the next call. */
int display_tick(struct display *display);

/* Returns true from the report of an outage until its end. */
bool display_store_is_down(const struct display *display);

/* Logs a message in place of the line. */
void display_message(const struct display *display, const char *text);

/* Erases the line. */
void display_end(struct display *display);

#endif
