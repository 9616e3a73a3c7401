/* SPDX-License-Identifier: MIT */
/*
 * A simulation on a virtual clock. Several clients without threads ("peers") reach one memory store, each through
 * its own network. Requests and replies can be delayed or lost, or arrive after the sender has given up. Peers can
 * be stopped, continued and killed. Only sim_run() advances the time, and each event adds a line to a log.
 */
#ifndef TIMELINE_SIM_H
#define TIMELINE_SIM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <holdfast/store.h>

#define SIM_PEERS 8

typedef struct sim_net {
    int64_t out_ms, in_ms, notify_ms;                        /* delays from now on */
    int     lose_requests, lose_replies, lose_notifications; /* how many to drop next */
    int     cuts;    /* this many requests fail at once for the sender, but still reach the store */
    int64_t late_ms; /* the delay of the next request only */
} sim_net;

typedef struct sim_peer {
    char       letter;
    hf_client *client;
    bool       stopped, killed;
    sim_net    net;
} sim_peer;

/* Begins at time 0 with no peers; `seed` fixes all randomness. */
void sim_begin(uint64_t seed, bool quiet);

/* Peers opened from now on see a store without HF_CAP_FIFO, so they use local queues. */
void sim_unordered(void);

/* Peers opened from now on see a store with HF_CAP_LEASED_PLACE. */
void sim_leased_places(void);

/* Ends every peer. */
void sim_end(void);

/* Returns the peer with this letter. The first call opens it with this watchdog lease. */
sim_peer *sim_peer_get(char letter, int64_t watchdog_ms, int64_t grace_ms);

/* Continues a stopped peer, which then gets the messages that arrived meanwhile. */
void sim_continue(sim_peer *peer);

int64_t sim_now_ms(void);

/* Runs all events up to and including this time. */
void sim_run(int64_t until_ms);

/* A random number below `bound`. */
uint64_t sim_random(uint64_t bound);

void        sim_log(char letter, const char *format, ...) __attribute__((format(printf, 2, 3)));
const char *sim_text(void);

/* Lists the store's claims, bypassing the network. */
int sim_list(hf_entry_fn *each, void *arg);

/* Breaks all grants of a name, as an operator would. */
void sim_break(const char *name);

/* Returns true while a message or a notification of the peer is in flight. */
bool sim_busy(const sim_peer *peer);

#endif
