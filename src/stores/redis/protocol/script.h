/* SPDX-License-Identifier: MIT */
/*
 * The scripts (lua), and putting their commands together in RESP. Every script is called by its SHA1; where the server
 * has lost it (NOSCRIPT: a restart, SCRIPT FLUSH), its text is sent instead, which also loads it. So the arguments are
 * written once, behind a head that can be either.
 */
#ifndef HF_REDIS_SCRIPT_H
#define HF_REDIS_SCRIPT_H

#include <stddef.h>

/* One of lua, with its inclusions: made by the build (lua/embed.cmake). The file X.lua is hf__script_X. */
typedef struct hf__script {
    const char *name;
    const char *text;
    size_t      len;
    const char *sha; /* 40 hexadecimal digits */
} hf__script;

extern const hf__script hf__script_attempt_mutex, hf__script_attempt_fair, hf__script_attempt_rw,
    hf__script_attempt_permits, hf__script_attempt_plain;
extern const hf__script hf__script_release_mutex, hf__script_release_rw, hf__script_release_permits,
    hf__script_release_plain;
extern const hf__script hf__script_renew_mutex, hf__script_renew_rw, hf__script_renew_permits, hf__script_renew_plain;
extern const hf__script hf__script_places;
extern const hf__script hf__script_list, hf__script_break, hf__script_check, hf__script_raise;

#endif
