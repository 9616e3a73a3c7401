/* SPDX-License-Identifier: MIT */
/* The interface through which agent.c uses a lock library. */
#ifndef HF_BENCH_PEERS_AGENT_H
#define HF_BENCH_PEERS_AGENT_H

#include <stdbool.h>

/* One owner of one name. */
typedef struct owner owner;

typedef struct library {
    const char *name;
    const char *(*version)(void);
    void (*open)(const char *url); /* opens the process's client; exits on failure */
    owner *(*owner_new)(const char *name);
    void (*acquire)(owner *o); /* blocks, using the library's own way of waiting */
    void (*release)(owner *o);
    void (*owner_free)(owner *o);
    bool reentrant; /* the holder may acquire the lock again */
} library;

extern const library library_holdfast, library_bare, library_flock;

/* Replies "failed WHAT: REASON" and exits. */
void agent_fail(const char *what, const char *reason) __attribute__((noreturn));

#endif
