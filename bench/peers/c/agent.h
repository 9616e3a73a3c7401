/* SPDX-License-Identifier: MIT */
/* The interface through which agent.c uses a lock library. Each program links one. */
#ifndef HF_BENCH_PEERS_AGENT_H
#define HF_BENCH_PEERS_AGENT_H

#include <stdbool.h>

#include "fail.h"

/* One owner of one name. */
typedef struct owner owner;

typedef struct library {
    const char *(*version)(void);
    void (*open)(const char *url); /* opens the process's client; exits on failure */
    owner *(*owner_new)(const char *name);
    void (*acquire)(owner *o); /* blocks, using the library's own way of waiting */
    void (*release)(owner *o);
    void (*owner_free)(owner *o);
    bool reentrant; /* the holder may acquire the lock again */
} library;

extern const library agent_library;

#endif
