/* SPDX-License-Identifier: MIT */
/* The state of the live view, and how keys and results of the poller change it. */
#ifndef CLI_MONITOR_SESSION_H
#define CLI_MONITOR_SESSION_H

#include "monitor/poller.h"
#include "monitor/view.h"

struct session {
    const char   *store;
    struct poller poller;
    struct view   view;
    hf_error      list_error; /* of the last list; after a failure, the view keeps the list before it */
    int64_t       pause_ms;

    size_t cursor;
    char   selected[HF_NAME_MAX + 1]; /* the name or claim that the cursor follows; empty: it stays on its line */
    size_t first, page;               /* the visible rows; set by draw() */

    struct break_request *question;     /* the break that the user is asked about, or NULL */
    char                  message[512]; /* shown until the next key; not escaped */
    bool                  editing;      /* keys go to the filter */
    bool                  breaking;     /* the poller has a request */
    bool                  quit;
};

/* Handles a result of getch(). */
void session_key(struct session *session, int key);

/* Takes the poller's results. Returns true if there were any. */
bool session_update(struct session *session);

#endif
