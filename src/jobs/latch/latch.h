/* SPDX-License-Identifier: MIT */
/* The state of a latch, and its wait. api/latch.c creates it, and gives a non-blocking wait its thread. */
#ifndef HF_JOBS_LATCH_H
#define HF_JOBS_LATCH_H

#include <pthread.h>
#include <stdatomic.h>

#include "jobs/latch/input.h"
#include "jobs/latch/survey.h"

enum hf__work_state : int {
    HF__WORK_MISSING,
    HF__WORK_LAST_TRY, /* which is running, or has failed */
    HF__WORK_GAVE_UP,
    HF__WORK_LOST_OUTPUT,
    HF__WORK_DONE,
};

typedef struct hf__work {
    char               *name;
    char               *mark;    /* the name of the mark that decides; empty for a job whose period is still unknown */
    char               *record;  /* the name of its record as a job; empty once `mark` is settled */
    char               *success; /* the name of its record of a success, if a later period may count; otherwise empty */
    int64_t             begun_ms;
    const hf__consumer *consumer;
    bool                known;   /* the store has had a trace of it */
    bool                used_up; /* by the consumer's last success, so no period of it can count */
    enum hf__work_state state;
    bool                seen;      /* the last survey of all marks has found its mark */
    bool                idle;      /* it had no holder after its last try had begun */
    int64_t             expiry_us; /* of its mark, at the earliest */
    hf_holder           last;      /* of its mark */
} hf__work;

struct hf_latch {
    hf_lock         *handle; /* never acquired; keeps the client's memory, and owns a non-blocking wait's outcome */
    hf__work        *works;  /* by name */
    hf__survey_item *items;  /* room for all works */
    size_t           count, needed;
    hf__survey       records, successes, marks, holders;
    hf__consumer     consumer;
    char            *consumer_name; /* until its last success has been read; NULL if that does not matter */
    bool             has_read;
    int64_t          holders_due_us;
    atomic_bool      waiting, freed;

    /* Of the current wait. */
    int64_t        until_us;
    const hf_stop *stop;
    struct hf__op *op;
    hf_done_fn    *done;
    void          *arg;
    pthread_t      thread;
    bool           has_thread;
};

/* Without a period, the work may turn out to be a job. Returns false if out of memory. Free work->name afterwards. */
bool hf__work_init(hf__work *work, const char *name, const hf__period *period, int64_t begun_ms,
                   const hf__consumer *consumer);

void              hf__latch_init(hf_latch *latch, hf_client *client);
[[nodiscard]] int hf__latch_wait(hf_latch *latch, hf_error *err);

#endif
