/* SPDX-License-Identifier: MIT */
/* A request to several servers, driven as one. */
#ifndef HF_STORES_REDLOCK_QUORUM_REQUEST_H
#define HF_STORES_REDLOCK_QUORUM_REQUEST_H

#include "stores/redlock/quorum/state.h"

typedef struct hf__quorum_request hf__quorum_request;
struct hf__quorum_request {
    hf__redlock *store;
    hf_request  *request;                        /* the core's request, until it is completed */
    void (*destroy)(hf__quorum_request *quorum); /* frees the containing object */
    void (*decide)(hf__quorum_request *quorum);  /* completes a request that is ready */
    atomic_uint     refs;
    atomic_bool     finished; /* the request is done */
    atomic_bool     ready;    /* the outcome is known, and the request could be completed */
    int64_t         started_us;
    pthread_mutex_t mutex;  /* guards the fields below and the containing object */
    hf__wakeup      wakeup; /* a copy of the driver's, or closed */
    pthread_t       driver;
    bool            driven;     /* a driver is expected or present */
    bool            decide_now; /* do not wait for further replies */
    uint16_t        contacted;  /* bitmap of the servers to drive */
};

/* Starts with one reference for the caller, plus one for the driver if the request is driven. */
void hf__quorum_init(hf__quorum_request *quorum, hf__redlock *store, hf_request *request,
                     void (*destroy)(hf__quorum_request *quorum));
void hf__quorum_ref(hf__quorum_request *quorum);
void hf__quorum_unref(hf__quorum_request *quorum);

/* Whether a decided request may wait briefly for the remaining replies. If so, the driver calls decide() afterwards.
 * The caller holds the mutex. */
bool hf__quorum_try_linger(hf__quorum_request *quorum);

/* Completes the core's request. The caller must not hold the mutex. */
void hf__quorum_complete(hf__quorum_request *quorum);

/* Implements drive(). */
void hf__quorum_drive(hf__quorum_request *quorum, int64_t until_us);

/* The deadline for one server's reply. `late`: the server has been silent. */
int64_t hf__quorum_deadline_us(const hf__quorum_request *quorum, const hf__server *server, int64_t now_us, bool late);

#endif
