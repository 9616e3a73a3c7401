/* SPDX-License-Identifier: MIT */
/*
 * The Lua scripts. The client calls a script by its SHA1. If the server replies NOSCRIPT (after a restart or SCRIPT
 * FLUSH), the client sends the source with the same arguments, which also loads the script.
 *
 * A script declares its keys, except where it cannot: it finds the keys of other clients and of other readers in the
 * lock, an ACL may allow only one of the twins N and {N}, and a cluster's listing spans all slots.
 */
#ifndef HF_REDIS_SCRIPT_H
#define HF_REDIS_SCRIPT_H

#include <stddef.h>

#define HF__SCRIPTS_MAX 64

/* The build generates hf__script_X from lua/X.lua and its includes (lua/embed.cmake). */
typedef struct hf__script {
    const char *name;
    const char *text;
    size_t      len;
    const char *sha;   /* 40 hexadecimal digits */
    unsigned    index; /* its place among all scripts */
} hf__script;

extern const hf__script hf__script_attempt_mutex, hf__script_attempt_fair, hf__script_attempt_rw,
    hf__script_attempt_permits, hf__script_attempt_plain;
extern const hf__script hf__script_release_mutex, hf__script_release_rw, hf__script_release_permits,
    hf__script_release_plain;
extern const hf__script hf__script_undo_mutex, hf__script_undo_rw, hf__script_undo_plain;
extern const hf__script hf__script_renew_mutex, hf__script_renew_rw, hf__script_renew_permits, hf__script_renew_plain;
extern const hf__script hf__script_attempt_once, hf__script_release_once, hf__script_list_marks, hf__script_detach;
extern const hf__script hf__script_fair_entries;
extern const hf__script hf__script_fair_places;
extern const hf__script hf__script_list, hf__script_scan_locks, hf__script_break, hf__script_check,
    hf__script_raise_fence, hf__script_attempt_set, hf__script_release_set;

#endif
