/* SPDX-License-Identifier: MIT */
/* The state of an acquire in progress. machines/acquire.h has its steps. */
#ifndef HF_CORE_ACQUIRE_STATE_H
#define HF_CORE_ACQUIRE_STATE_H

#include <stdatomic.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "core/client/extension.h"
#include "core/client/grant_state.h"
#include "core/client/once.h"
#include "core/client/waiters.h"
#include "core/client/window.h"

/*
 * Where an acquire stands between two of its steps. machines/acquire.c asserts what each phase promises. In all but
 * NEW, HANDLE_QUEUE and DONE, `held` is a claim that the client does not hold.
 *
 *      at first            NEW -> HANDLE_QUEUE -> LOCAL_QUEUE -> WINDOW -> ATTEMPT
 *      after a refusal     ATTEMPT -> REFUSED -> WAIT -> ATTEMPT
 *      after a failure     ATTEMPT -> BACKOFF -> WINDOW -> ATTEMPT
 *      after a grant       ATTEMPT -> EXTENSION -> DONE
 *      to give up          any -> UNDO -> DONE
 *
 * An acquire skips the two queues and the window if it need not wait in them, EXTENSION if its handle has none, and
 * UNDO if it has nothing to release. An extension may begin again with another claim.
 */
enum hf__acquire_phase : uint8_t {
    /* Only inside hf__acquire_begin(). */
    HF__PHASE_NEW,

    /* Asleep, because a grant or another acquire occupies the handle. The status is HF_BUSY. */
    HF__PHASE_HANDLE_QUEUE,

    /* Asleep behind other waiters of this client (local_queue.h). The store has not seen the claim. The status is
     * HF_BUSY. A releasing thread may hand the name over. */
    HF__PHASE_LOCAL_QUEUE,

    /* Asleep until the store has room for the attempt (window.h). The claim was never refused, and has no partner. */
    HF__PHASE_WINDOW,

    /* The request is an attempt for the claim. If another thread has sent it, the acquire sleeps; see `hand_over`. */
    HF__PHASE_ATTEMPT,

    /* The store has refused the claim, and has it as a waiter. The status is HF_BUSY, and `failures` is 0. The driver
     * still calls the store's watch() without the mutex, so no other thread may use the request. */
    HF__PHASE_REFUSED,

    /* The same, but asleep until a notification or wake_us. A releasing thread may hand the name over. */
    HF__PHASE_WAIT,

    /* Asleep after an attempt has failed for a reason that may pass. The status is that failure. */
    HF__PHASE_BACKOFF,

    /* The store has granted the claim. The request, and any `beside` it, belong to the handle's extension. */
    HF__PHASE_EXTENSION,

    /* The request releases the claim. The status is the reason, unless an extension goes on afterwards. */
    HF__PHASE_UNDO,

    /* The status is final, and the acquire is in no list. */
    HF__PHASE_DONE,
};

/* A handle that owns its grant has one claim at a time, so an acquire must first occupy the handle. */
enum hf__occupancy : uint8_t {
    HF__OCCUPANCY_NONE,   /* the calling thread will own the grant, and the handle is not occupied for it */
    HF__OCCUPANCY_WANTED, /* the acquire has no claim yet */
    HF__OCCUPANCY_TAKEN,  /* it has set lock->occupied. A failure clears that, and a grant inherits it */
};

/* What the store has said about the present claim. */
enum hf__standing : uint8_t {
    HF__STANDING_UNREFUSED, /* it has refused no attempt */
    HF__STANDING_REFUSED,   /* it has refused at least one */
    HF__STANDING_FAR_BACK,  /* the last refusal put it far back in the queue, and nothing has happened since. The next
                             * attempt may only renew its place (contract 34) */
};

/* Who has sent the claim's last attempt. In a hand-over, a releasing thread sends it right behind its release. */
enum hf__hand_over : uint8_t {
    HF__HAND_OVER_NONE,    /* the acquire's own driver, or nobody yet */
    HF__HAND_OVER_SENT,    /* a releasing thread. The store has the request, so not even a cancel ends the sleep */
    HF__HAND_OVER_REPLIED, /* the same, and the reply waits for the driver, which has been woken */
    HF__HAND_OVER_TAKEN,   /* the same, and the driver has taken the reply */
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
    unsigned failures;        /* of attempts in a row */

    enum hf__acquire_phase phase;
    enum hf__occupancy     occupancy;
    enum hf__standing      standing;
    enum hf__hand_over     hand_over;

    /* Each of these may change in several phases, and by itself. */
    bool needs_undo;  /* the store may have the claim */
    bool unconfirmed; /* the last failure was for lack of replicas; valid while `failures` is above 0 */
    bool watching;    /* the store's watch() has the claim. The driver sets this without the mutex */
    bool cancelled;   /* by hf_cancel() */
    bool stopped;     /* the request of its stop has been noticed */

    /* These are fixed when the acquire begins. */
    bool waits_for_period; /* the extension has chosen until_us */
    bool polls_store;      /* set by the driver: while this acquire sleeps, a thread is in doze() */
    bool serial;           /* set by the driver: it runs one request at a time, so it needs no window */

    hf_holder holder; /* from the last refusal */
    int64_t   place;
    hf__mark  mark; /* written while the store has the request */

    int        status; /* the result; provisional until the phase is DONE */
    hf_request request;
    hf_error   err; /* belongs to status */
    hf_grant   grant;
};

/* Whether the driver has yet to take the reply to an attempt that a releasing thread has sent. */
static inline bool hf__hand_over_is_pending(const hf__acquire *a)
{
    return a->hand_over == HF__HAND_OVER_SENT || a->hand_over == HF__HAND_OVER_REPLIED;
}

#endif
