/* SPDX-License-Identifier: MIT */
/*
 * Who waits for what: the channels of a client and the claims that hear them, as a table without locks, threads or
 * sockets. It says which SUBSCRIBE and UNSUBSCRIBE are to be sent, is told the server's answers, and knows whether a
 * waiter may have missed something. All claims hear the client's own channel; some hear one of Redisson's beside it.
 *
 * A channel may have several commands under way (subscribed, left, wanted again). It is confirmed when all of them are
 * answered and the last one was a SUBSCRIBE.
 */
#ifndef HF_REDIS_SUBSCRIPTIONS_H
#define HF_REDIS_SUBSCRIPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/table.h"

#define HF__LINGER_MS 2000 /* a channel that nobody waits for is kept for so long, and so is the connection */

typedef struct hf__watcher hf__watcher;

/* A channel. */
typedef struct hf__subscription hf__subscription;
struct hf__subscription {
    UT_hash_handle hh;
    char          *text; /* its name */
    size_t         len;
    char          *name; /* the lock that its messages are about; NULL: they say it themselves */
    size_t         name_len;
    bool           fair;       /* its messages are for its waiter alone */
    bool           many_names; /* locks of several names share it */
    bool           sharded;    /* it is heard as a sharded channel as well */

    hf__watcher *watchers; /* not of our own channel: those are all */
    size_t       watcher_count;

    bool     requested; /* the last command that was sent is SUBSCRIBE */
    bool     denied;    /* the server refused it */
    unsigned pending_replies;
    int64_t  confirmed_at; /* an event's number; 0: not confirmed */

    hf__subscription *todo_prev, *todo_next; /* to be subscribed */
    bool              todo;
    hf__subscription *idle_prev, *idle_next; /* subscribed, and nobody waits; the longest first */
    bool              idle;
    int64_t           idle_us;
};

struct hf__watcher {
    UT_hash_handle    hh;
    hf_id             id;
    bool              dozes;
    int               slot;        /* of its name; in a cluster */
    hf__subscription *sub;         /* NULL: our own channel only */
    hf__watcher      *prev, *next; /* of that ear */
};

typedef struct hf__subscriptions {
    hf__subscription  own;
    hf__subscription *channels;       /* the others, by text */
    hf__watcher      *watchers;       /* by claim */
    size_t            async_watchers; /* watchers for whom nobody dozes */
    hf__subscription *todo, *idle;
    size_t            in_flight; /* commands sent and not answered */
    size_t            denied;    /* channels */
    int64_t           events;    /* confirmations and refusals are numbered, so that one can say what was before what */
    int64_t           base;      /* from here on; in a cluster each node's are numbered apart */
    int64_t           unavailable_at;
} hf__subscriptions;

/* What a claim is to hear beside our own channel; text NULL: nothing. */
typedef struct hf__channel_spec {
    const char *text;
    size_t      len;
    bool        fair;
    bool        sharded;
    int         slot;
} hf__channel_spec;

/* `own` is copied. False: no memory. */
bool hf__subscriptions_init(hf__subscriptions *subs, const char *own, size_t len);
void hf__subscriptions_finish(hf__subscriptions *subs);

/* True: look again at once, something may have been missed since the event `seen`. Where there is no memory the claim
 * is not watched, and its time to ask again has to do. */
bool hf__subscriptions_watch(hf__subscriptions *subs, const hf_claim *claim, int64_t seen, bool dozes,
                             const hf__channel_spec *spec);
void hf__subscriptions_unwatch(hf__subscriptions *subs, const hf_id *claim, int64_t now_us);

/* The next channel to say something about, SUBSCRIBE if it is wished then, else UNSUBSCRIBE; NULL: none. It counts as
 * sent. `leave_only`: it is no time to subscribe. */
hf__subscription *hf__subscriptions_next_command(hf__subscriptions *subs, int64_t now_us, bool leave_only);

/* The channel that was taken has one command more under way. */
void hf__subscriptions_add_pending(hf__subscriptions *subs, hf__subscription *sub);

/* The server has ended a subscription unasked, since the channel's slot has left: it is to be subscribed again. */
void hf__subscriptions_ended(hf__subscriptions *subs, hf__subscription *sub);

/* The server answered the oldest command of this channel. True: the channel is confirmed by that, and all who hear it
 * must look again. A channel that is wanted no more is freed. */
bool hf__subscriptions_on_reply(hf__subscriptions *subs, hf__subscription *sub);
void hf__subscriptions_denied(hf__subscriptions *subs, hf__subscription *sub);

/* The connection is gone, and all subscriptions with it. */
void hf__subscriptions_lost(hf__subscriptions *subs);

/* What was denied is tried again. */
void hf__subscriptions_retry(hf__subscriptions *subs);

/* Nothing is heard from now on, for whatever reason. Counts as an event. */
void hf__subscriptions_unavailable(hf__subscriptions *subs);

/* True: everything that is waited for is confirmed. */
bool hf__subscriptions_all_confirmed(const hf__subscriptions *subs);

/* Nobody waits, and nobody has for a while. */
bool hf__subscriptions_idle(const hf__subscriptions *subs, int64_t now_us);

/* When a channel is to be left, or (nobody waits) the whole becomes quiet; HF_NEVER_US: not yet known. */
int64_t hf__subscriptions_due_us(const hf__subscriptions *subs);

/* Who waits for a name of one of these slots (a bit for each), copied as below. */
hf_id *hf__subscriptions_claims_in_slots(const hf__subscriptions *subs, const uint8_t *slots, size_t *count);

/* NULL: we do not hear it. */
hf__subscription *hf__subscriptions_find(hf__subscriptions *subs, const char *text, size_t len);

/* Who hears it, copied for the caller to free; NULL: no memory, or (*count 0) nobody. */
hf_id *hf__subscriptions_claims(const hf__subscriptions *subs, const hf__subscription *sub, size_t *count);

#endif
