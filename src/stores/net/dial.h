/* SPDX-License-Identifier: MIT */
/* The way to one address: the name lookup, TCP, TLS, and the store's handshake. The dialer (dialer.h) runs several. */
#ifndef HF_NET_DIAL_H
#define HF_NET_DIAL_H

#include <poll.h>

#include "base/io/resolve.h"
#include "stores/net/socket.h"
#include "stores/net/stream.h"

/* What a store adds to a dial. `arg` is the plan's. */
typedef struct hf__dial_protocol {
    /* The store's connection is a struct of this size whose first member is the stream. It starts zeroed. */
    size_t size;
    void (*destroy)(hf__stream *stream); /* closes it, and calls free() */

    /* Sends and receives without blocking. Returns 1 if the server is usable, 0 if it must be called again after one of
     * hf__stream_events(), or a negative status. */
    int (*shake_hands)(hf__stream *stream, void *arg, hf_error *err);

    const char *tls_advice; /* for a port that seems to have no TLS; nullptr: a general one */
} hf__dial_protocol;

/* All that it points to must outlive the dialer. */
typedef struct hf__dial_plan {
    const hf__dial_protocol *protocol;
    void                    *arg;
    const char              *kind; /* of the streams */
    const hf__tls_config    *tls;  /* plaintext unless it is on */

    /* Exactly one of these three says where to connect. */
    const char          *path;      /* of a Unix socket */
    const hf__host_port *hosts;     /* each is looked up when its turn comes */
    const hf__address   *addresses; /* that the store has looked up */
    size_t               count;     /* of the hosts or the addresses */
    size_t               turn;      /* the first host is turn % count, and its first address turn / count */

    int64_t  timeout_us;    /* from which the stagger follows */
    unsigned doublings;     /* of the stagger */
    bool     one_at_a_time; /* no two handshakes may overlap */

    /* The time that each address gets for one reply. 0: until the deadline. */
    int64_t connect_ms;
    int64_t reply_ms; /* in TLS and in the handshake */
    int64_t ack_ms;   /* for hf__socket_set_ack_timeout() */

    int64_t deadline_us;       /* of all dials, or HF_NEVER_US. It moves back by the dialer's `answered_us` */
    bool    is_deadline_fixed; /* it does not move */
} hf__dial_plan;

/* A dial goes through these in order, and skips those that do not apply. It has a stream in all but the first and the
 * last, and the stream has a socket from CONNECTING on. */
typedef enum hf__dial_state : uint8_t {
    HF__DIAL_QUEUED,        /* its turn has not come */
    HF__DIAL_RESOLVING,     /* `lookup` runs, or is nullptr while the process has too many lookups */
    HF__DIAL_RESOLVED,      /* it has an address, and stays here only while a Unix socket's backlog is full */
    HF__DIAL_CONNECTING,    /* `spare_fd` may be a second socket for the same address */
    HF__DIAL_SECURING,      /* the TLS handshake runs */
    HF__DIAL_READY,         /* it has sent nothing of the store's protocol, and waits for another dial's handshake */
    HF__DIAL_SHAKING_HANDS, /* the store's handshake runs */
    HF__DIAL_OPEN,          /* it has won; `stream` is nullptr once the store has taken it */
    HF__DIAL_FAILED,        /* `err` says why */
} hf__dial_state;

typedef struct hf__dial {
    struct hf__dial *next;
    hf__dial_state   state;
    size_t           turn; /* a plan with this turn begins at this address */
    hf__address      address;
    hf__resolve     *lookup;
    hf__stream      *stream;
    int              spare_fd;     /* negative: none */
    int64_t          spare_us;     /* when to open it; HF_NEVER_US unless the dial is connecting and has not tried */
    int64_t          since_us;     /* when the wait for the next reply began */
    int64_t          answered_us;  /* the sum of the waits that a reply has ended */
    int64_t          handshake_us; /* a time before the store's handshake sent its first byte */
    bool             has_timed_out;
    hf_error         err;
} hf__dial;

static inline bool hf__dial_is_running(const hf__dial *dial)
{
    return dial->state > HF__DIAL_QUEUED && dial->state < HF__DIAL_OPEN;
}

/* Returns a queued dial, or nullptr if out of memory. The address of a host that needs a lookup has the length 0. */
hf__dial *hf__dial_new(hf__address address, size_t turn);
void      hf__dial_free(hf__dial *dial, const hf__dial_plan *plan);

/* Takes a queued or running dial one step further without blocking. Returns whether its state has changed. A lookup
 * puts a queued dial behind it for each further address of the name. */
bool hf__dial_step(hf__dial *dial, const hf__dial_plan *plan);

/* Fails a running dial, and says what it was waiting for. */
void hf__dial_time_out(hf__dial *dial, const hf__dial_plan *plan);

constexpr size_t  HF__DIAL_FDS = 2;
constexpr int64_t HF__DIAL_RECHECK_MS = 10; /* between looks at something that is not polled */

/* Fills in what a running dial waits for, and returns the number of those descriptors. Lowers *due_us to the time at
 * which it needs a step even without an event. */
size_t hf__dial_poll_for(const hf__dial *dial, const hf__dial_plan *plan, struct pollfd fds[HF__DIAL_FDS],
                         int64_t *due_us);

#endif
