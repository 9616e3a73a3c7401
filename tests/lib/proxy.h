/* SPDX-License-Identifier: MIT */
/*
 * A TCP proxy that injects faults between a client and its server. It runs on a thread of the test and knows no
 * protocol.
 *
 * A piece is the result of one read(). A rule delays, holds, drops or replaces the pieces of one direction, or ends
 * the connection after some bytes. Held pieces outlive their sender, as packets in a network do. The oldest matching
 * rule applies.
 *
 * Any thread of the process may call these functions. A forked child may not.
 */
#ifndef HF_TESTS_PROXY_H
#define HF_TESTS_PROXY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct proxy proxy;

enum proxy_way { PROXY_UP = 1 /* to the server */, PROXY_DOWN = 2 /* to the client */ };

enum proxy_do {
    PROXY_DELAY = 1, /* by delay_ms, and up to jitter_ms more; order is kept */
    PROXY_HOLD,      /* until proxy_release() */
    PROXY_SWALLOW,   /* drops the piece; the connection stays open */
    PROXY_CUT,       /* forwards `bytes` more bytes, then closes both sides; 0 on PROXY_DOWN loses a reply */
    PROXY_REPLACE,   /* forwards `with` instead */
    PROXY_STALL,     /* stops reading until proxy_clear(), so that the sender's buffers fill */
};

enum proxy_end { PROXY_FIN = 0, PROXY_RST = 1 };

typedef struct proxy_rule {
    int         way;
    int         what;      /* enum proxy_do */
    const char *match;     /* only pieces with this text, ignoring case; NULL: all. Must stay valid */
    int         skip;      /* matches to skip first */
    int         times;     /* the most times that the rule applies; 0: no limit */
    int         per_mille; /* the chance that it applies to a match; 0: always */
    int64_t     delay_ms, jitter_ms;
    int64_t     bytes; /* PROXY_CUT */
    int         end;   /* PROXY_CUT: enum proxy_end, as the client sees it */
    const char *with;  /* PROXY_REPLACE; must stay valid */
    size_t      with_len;
} proxy_rule;

/* In front of `upstream`: "127.0.0.1:6379" or "unix:/path". Listens on a free port of 127.0.0.1. Ends the test program
 * when it cannot. */
proxy *proxy_start(const char *upstream);
void   proxy_end(proxy *p); /* NULL is allowed */
int    proxy_port(const proxy *p);

/* Adds a rule for present and future connections. Returns its number. */
int  proxy_add(proxy *p, const proxy_rule *rule);
void proxy_remove(proxy *p, int rule);
void proxy_clear(proxy *p); /* removes all rules; held pieces stay held */

/* How often the rule has applied; waits until it has `count` times, false after wait_ms. */
int  proxy_hits(proxy *p, int rule);
bool proxy_await(proxy *p, int rule, int count, int64_t wait_ms);

/* The tap sees each piece before the rules apply. It runs on the proxy's thread and must not call the proxy. Set it
 * before the first connection. */
typedef void proxy_tap_fn(void *arg, int way, const char *bytes, size_t len);
void         proxy_tap(proxy *p, proxy_tap_fn *tap, void *arg);

/* A tap that sleeps holds up both directions. With small pieces, that comes closer to a narrow link. */
void proxy_limit_pieces(proxy *p, size_t bytes);

/* Forwards the held pieces of every connection. */
void proxy_release(proxy *p);

/* Closes both sides of all connections, and drops the held pieces. */
void proxy_drop(proxy *p, int end);

/* Closes only the clients' sides, and keeps the pieces that are held for the server. */
void proxy_drop_clients(proxy *p, int end);

/* Refuses new connections (the port is closed), or takes them again. */
void proxy_refuse(proxy *p, bool refuse);

typedef struct proxy_stats {
    int64_t connections; /* open connections that have a client */
    int64_t accepted;    /* since the start */
    int64_t bytes[3];    /* bytes read, by direction */
    int64_t pieces[3];
} proxy_stats;

proxy_stats proxy_get_stats(proxy *p);

#endif
