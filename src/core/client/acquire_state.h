/* SPDX-License-Identifier: MIT */
/* The state of an acquire in progress. machines/acquire.h has its steps. */
#ifndef HF_CORE_ACQUIRE_STATE_H
#define HF_CORE_ACQUIRE_STATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "core/client/extension.h"
#include "core/client/grant_state.h"
#include "core/client/once.h"
#include "core/client/waiters.h"
#include "core/client/window.h"

enum hf__acquire_phase {
    HF__PHASE_HANDLE_QUEUE, /* a grant or another acquire occupies the handle */
    HF__PHASE_LOCAL_QUEUE,  /* waiting behind other waiters of this client; see local_queue.h */
    HF__PHASE_WINDOW,       /* waiting for room at the store; see window.h */
    HF__PHASE_ATTEMPT,      /* the request is an attempt */
    HF__PHASE_WAIT,         /* sleeping after a refusal or a transient failure */
    HF__PHASE_EXTENSION,    /* the name is granted, and the request belongs to the handle's extension */
    HF__PHASE_UNDO,         /* the request releases a claim that may remain in the store */
    HF__PHASE_DONE,
};

/* The state of an attempt that a releasing thread sends on behalf of this acquire. */
enum hf__hand_over_state {
    HF__HAND_OVER_NONE,
    HF__HAND_OVER_SENT,
    HF__HAND_OVER_REPLIED,
};

/* The limits that a stop or an hf_all puts on an acquire. */
typedef struct hf__bounds {
    int64_t            until_us; /* the acquire returns by this time, whatever its own wait */
    const atomic_uint *cancels;  /* the acquire is cancelled when this differs from cancels_seen */
    unsigned           cancels_seen;
    const hf_stop     *stop;       /* may be NULL */
    const hf_stop     *closing;    /* of the client that reports a non-blocking hf_all; may be NULL */
    bool              *has_waited; /* the acquire sets it when it has a reason to wait; may be NULL */
    bool               fair;       /* the claim is fair if the store allows it, whatever the handle's options */
    bool               together;   /* the first attempt shares a message with those of other members (contract 36) */
} hf__bounds;

typedef struct hf__acquire hf__acquire;
struct hf__acquire {
    hf__acquire            *prev, *next;               /* in lock->acquires */
    hf__acquire            *client_prev, *client_next; /* in client->acquires */
    hf__acquire            *queue_prev, *queue_next;
    hf__acquire            *blocked_prev, *blocked_next; /* in client->blocked */
    hf_lock                *lock;
    struct hf__held_grant  *held;    /* a reference, until the claim is granted or undone */
    struct hf__held_grant  *partner; /* held and renewed while the acquire waits for the name; see extension.h */
    struct hf__local_queue *queue;   /* NULL: in no local queue */
    hf__waiter              waiter;
    hf__window_entry        entry;
    void (*wake)(hf__acquire *acquire); /* set by the driver; called under the mutex */
    hf__bounds  bounds;
    hf__beside *beside; /* or NULL */

    int64_t  begun_us;
    int64_t  until_us;  /* the end of the wait */
    int64_t  budget_us; /* until_us plus one server timeout: the call returns by then */
    int64_t  sent_us;   /* the time just before the request was begun */
    int64_t  wake_us;
    int64_t  place_until_us;  /* until then the store keeps the claim queued; 0: not queued */
    int64_t  yields_until_us; /* until then each attempt yields to other clients */
    uint64_t prefix_rows;     /* of client->prefixes, in which it counts as waiting; 0 for a re-entry */
    uint32_t seen;            /* waiter.count before the last attempt */
    unsigned failures;
    uint8_t  phase;                      /* enum hf__acquire_phase */
    bool     by_handle, occupies_handle; /* the handle is the owner; this acquire set lock->occupied */
    bool     needs_undo;                 /* the store may have the claim */
    bool     unconfirmed;                /* the last attempt has failed for lack of replicas */
    bool     refused;                    /* at least one attempt was refused */
    bool     far_back;                   /* in the store's queue, with no notification or failure since */
    bool     waits_for_period;           /* the extension has set until_us */
    bool     watching;
    bool     yields;      /* the next attempt yields to waiters of other clients */
    bool     handed_over; /* a releasing thread sent the last attempt */
    uint8_t  hand_over;   /* enum hf__hand_over_state */
    bool     parked;      /* the driver is done with the last refusal, so another thread may send the request */
    bool     polls_store; /* set by the driver: while this acquire sleeps, a thread is in doze() */
    bool     serial;      /* set by the driver: it runs one request at a time, so it needs no window */
    bool     cancelled;   /* by hf_cancel() */
    bool     stopped;     /* the request of its stop has been noticed */

    hf_holder holder; /* from the last refusal */
    int64_t   place;
    hf__mark  mark; /* written while the store has the request */

    int        status; /* the result; provisional until the phase is DONE */
    hf_request request;
    hf_error   err; /* belongs to status */
    hf_grant   grant;
};

#endif
