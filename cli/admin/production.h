/* SPDX-License-Identifier: MIT */
/* Which of doctor's notes count as dangers with --production, and which findings a team has accepted. */
#ifndef CLI_PRODUCTION_H
#define CLI_PRODUCTION_H

#include <stdbool.h>

bool production_forbids(const char *topic);

/* Commas separate the topics of `list`, which may be NULL. */
bool topic_is_among(const char *topic, const char *list);

/* Returns the option as a shell needs it, or NULL if out of memory. The caller frees it. */
char *option_to_accept(const char *topic);

#endif
