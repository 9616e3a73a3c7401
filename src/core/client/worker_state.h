/* SPDX-License-Identifier: MIT */
/* The state of the worker (drivers/worker.h), which is a part of the client. */
#ifndef HF_CORE_WORKER_STATE_H
#define HF_CORE_WORKER_STATE_H

#include <holdfast.h>

#include "base/heap.h"
#include "base/os/wakeup.h"
#include "base/threads/bell.h"
#include "base/threads/loop.h"

struct hf__op;

typedef struct hf__worker {
    hf__loop loop;
    hf_stop  closing; /* hf_close() requests it, to end the waits of this client's hf_all at other clients */

    /* Under the client's mutex. */
    struct hf__op *ready;    /* to be stepped */
    struct hf__op *deferred; /* new acquires on a store with HF_CAP_IN_CALL; stepped when no other op is ready */
    struct hf__op *done;     /* for hf_dispatch */
    hf__heap       timers;   /* sleeping operations */
    unsigned       pending;  /* begun and not done */
    hf__wakeup     has_done; /* of hf_fd(); closed until its first call */
    bool           told;     /* has_done is set, or is about to be */
    int            io_fd;    /* of hf_io_fd(); -1 until its first call */
    hf__bell      *bell;     /* rings when a stop is requested; NULL until the first stoppable acquire */
} hf__worker;

#endif
