/* SPDX-License-Identifier: MIT */
/* A record: all that the server keeps of one name, as a value. Pure computation, without I/O or a clock. */
#ifndef HF_RECORD_RECORD_H
#define HF_RECORD_RECORD_H

#include "stores/kubernetes/record/term.h"
#include "stores/shared/mark_rule.h"
#include "stores/shared/queue_rule.h"

#define HF__RECORD_WRITES 8

/* The numbers are stored. */
enum hf__claim_state : int {
    HF__CLAIM_LIVE = 0,
    HF__CLAIM_KEPT = 1,    /* released with keep_ms: it blocks others until it expires */
    HF__CLAIM_OUSTED = 2,  /* by a foreign holder or a deletion. It blocks others, as its client may not know yet */
    HF__CLAIM_BROKEN = 3,  /* a tombstone outside the queue, for contract 14 */
    HF__CLAIM_FOREIGN = 4, /* another library's holder; the backend stores it in that library's form */
};

typedef struct hf__record_claim {
    hf_id                id;
    enum hf__claim_state state;
    enum hf_kind         kind;
    enum hf_mode         mode;
    int64_t              limit, weight;
    int64_t              ticket;
    bool                 held;    /* by the queue rule, at the last hf__record_settle() */
    bool                 renewed; /* its client renews it after each third of its span */
    bool      detached; /* a token's holder learns its lease without a write, so only the server's clock ends it */
    hf__term  term;
    hf_holder holder;
} hf__record_claim;

/* Zeroed, it is empty and may be finished. */
typedef struct hf__record {
    char    name[HF_NAME_MAX + 1];
    int64_t ticket;                    /* the last one drawn */
    int64_t writes[HF__RECORD_WRITES]; /* the random ids of the last writes, newest first */

    hf__record_claim *claims; /* in the order of the queue */
    size_t            count;

    bool            has_mark;
    hf__stored_mark mark; /* the record owns its result */
    hf__term        mark_term;

    /* The backend fills these. */
    char           *envelope; /* what it needs to replace this version; NULL: the server has no record */
    int64_t         serial;   /* rises with each version of the name, even across a deletion; 0: unknown */
    hf__server_time time;     /* of the reply; all zero after a watch */
} hf__record;

void hf__record_finish(hf__record *record);

/* Finishes `to` first. Returns false if memory has run out. */
bool hf__record_copy(hf__record *to, const hf__record *from);

hf__demand hf__record_claim_demand(const hf__record_claim *claim);

hf__record_claim *hf__record_find(const hf__record *record, const hf_id *id);
void              hf__record_remove(hf__record *record, hf__record_claim *claim);

/* These return false if memory has run out. A foreign holder goes first, and ousts the claims that held the name. */
bool hf__record_append(hf__record *record, const hf__record_claim *claim);
bool hf__record_add_foreign(hf__record *record, const hf_id *id, const hf__term *term, const hf_holder *holder);

/* The mark, or NULL. */
const hf__stored_mark *hf__record_mark(const hf__record *record);
void                   hf__record_remove_mark(hf__record *record);

/* Sets `held` in each claim. */
void hf__record_settle(hf__record *record);

/* Removes the claims and the mark that have expired, and settles the rest. Returns whether there were any. */
bool hf__record_expire(hf__record *record, const hf__moment *at);

/* Starts the timers of a record that has just arrived. Terms that `earlier` has too keep their timers. */
void hf__record_start_timers(hf__record *record, const hf__record *earlier, int64_t now_us);

/* Where a claim stands. */
typedef struct hf__standing {
    int64_t                 place;    /* 0: it holds */
    int64_t                 again_ms; /* until the first claim ahead of it expires */
    const hf__record_claim *first;    /* of those ahead of it, or NULL */
} hf__standing;

/* The standing of `own`, or of a new claim if `own` is NULL. */
hf__standing hf__record_standing(const hf__record *record, const hf__record_claim *own, hf__demand demand,
                                 const hf__moment *at);

#endif
