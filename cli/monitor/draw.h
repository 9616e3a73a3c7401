/* SPDX-License-Identifier: MIT */
/* Draws the live view with ncurses. */
#ifndef CLI_MONITOR_DRAW_H
#define CLI_MONITOR_DRAW_H

#include "monitor/session.h"

/* Draws the whole screen at its current size, and scrolls so that the cursor is visible. */
void draw(struct session *session);

#endif
