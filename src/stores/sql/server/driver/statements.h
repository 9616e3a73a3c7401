/* SPDX-License-Identifier: MIT */
/*
 * The statements that a dialect provides, as "(arguments) -> result columns". `now` is the server's clock in
 * microseconds. `place` and `holder` are the column groups of sql/row.h; here the `device` column is 1 if the
 * claim holds a named lock. A ticket argument of 0 matches any ticket. A claim is "live" if it has neither expired
 * nor been released.
 *
 * A read that may be stale proves nothing. QUEUE, AHEAD, INSPECT, MARK, SET_QUEUES and SET_MARKS decide a grant, a
 * mark, a renewal or a release. So each is sent in a batch that begins with a write or with BEGIN, which a read-only
 * server refuses. The driver sees to that refusal if the account could override it. It also keeps a whole batch on one
 * server, and makes a cluster's node catch up before it reads.
 */
#ifndef HF_STORES_DATABASE_STATEMENTS_H
#define HF_STORES_DATABASE_STATEMENTS_H

enum hf__db_statement {
    HF__DB_CLOCK, /* -> now */
    HF__DB_OPEN,  /* -> version, now, whether the last sweep was left unfinished, and a text for the driver */
    HF__DB_BEGIN, /* READ WRITE, at READ COMMITTED */
    HF__DB_COMMIT,
    HF__DB_CREATE_ROW,  /* (name): creates the lock's row */
    HF__DB_TICKET,      /* (name): locks the row and draws a ticket */
    HF__DB_JOIN,        /* (name id kind mode capacity weight lease client host program note pid not_after queue) */
    HF__DB_JOIN_LOCKED, /* (as JOIN, named_lock): also takes the named lock */
    HF__DB_FAST_TICKET, /* (name ticket) -> a new ticket, if `ticket` is still the last one */
    HF__DB_FAST_JOIN,   /* (as JOIN): skips the queue check; with an idle column -> ticket */
    HF__DB_FAST_JOIN_LOCKED,  /* (as JOIN_LOCKED) */
    HF__DB_FIRST_TICKET,      /* (name) -> a ticket, if the name has neither a row nor a claim; creates the row */
    HF__DB_FIRST_JOIN,        /* as FAST_JOIN, after FIRST_TICKET; with an idle column it includes that */
    HF__DB_FIRST_JOIN_LOCKED, /* (as JOIN_LOCKED) */
    HF__DB_FAST_LEAVE,        /* (name ticket id): DELETE; with an idle column -> deleted, idle */
    HF__DB_QUEUE,             /* (name) -> place holder now; an empty queue gives a NULL ticket */
    HF__DB_AHEAD,             /* (name ticket) -> as QUEUE, up to this ticket */
    HF__DB_SPAN,              /* (name ticket id first last n) -> n weight first_end own_end now; see locks/stay.h */
    HF__DB_POLL,              /* (ticket), names as ?0 -> name id weight capacity; unexpired claims up to it, sorted */
    HF__DB_SCAN,              /* (client) -> id ...; the client's waiting claims with no unexpired claim ahead */
    HF__DB_REAP,              /* (name): deletes the expired claims */
    HF__DB_RENEW,             /* (name ticket id lease entered): extends a live claim */
    HF__DB_RENEW_ALL,         /* (lease), keys as ?0, and names: extends the live claims; see renew.c */
    HF__DB_ENTER,             /* (name ticket id lease): extends and enters a live claim that fits */
    HF__DB_INSPECT,           /* (name ticket id number) -> number, if the claim is live */
    HF__DB_LOCK_NOW,          /* (name ticket id) -> two unused columns; locks the claim, or fails without a wait */
    HF__DB_DELETE,            /* (name ticket id): deletes an unexpired claim */
    HF__DB_CLEAR,             /* (name ticket id): deletes a claim, expired or not */
    HF__DB_KEEP,              /* (name ticket id lease): sets the lease and clears the client */
    HF__DB_SHARE,             /* (name ticket id): downgrades a writer to a reader */
    HF__DB_TOMBSTONE,         /* (name id until) */
    HF__DB_NOTIFY,            /* (name client first): see hf__db_add_notify() */
    HF__DB_UNLOCK,            /* (named_lock): releases the named lock */
    HF__DB_NAME,              /* (name) -> place holder name; unexpired claims, by ticket */
    HF__DB_CLAIMS_END,        /* (bounds) -> name; this and the next take the groups of stores/sql/queue/page.h */
    HF__DB_CLAIMS,            /* (range) -> as NAME; by name */
    HF__DB_EXPIRED,           /* (limit) -> name ticket */
    HF__DB_DROP,              /* (name ticket): deletes the claim if it has expired */
    HF__DB_BEGIN_SWEEP,       /* (now floor interval): raises the ticket floor if a sweep is due */
    HF__DB_IDLE,              /* (before limit) -> names whose last ticket is older */
    HF__DB_DELETE_ROWS,       /* (before) and a list of names: deletes the rows that are still that old */

    /* These directly follow a JOIN or an ENTER in its transaction, and act only if it has entered the claim.
     * `outcome` and `mark` are the groups of stores/sql/queue/mark.h. An empty `note` stands for the claim's. */
    HF__DB_DETACH,    /* (name id) */
    HF__DB_COUNT_TRY, /* (outcome tries note): writes the mark, unless it refuses the claim or has counted it */
    HF__DB_FIRST_TRY, /* (the same): writes the mark if the name has none */
    HF__DB_MARK_DONE, /* (the same); with a writable CTE it needs no ENTER, and also does CLEAR */

    HF__DB_CREATE_ROW_ONCE, /* (name digest tries id): CREATE_ROW, unless the mark refuses the claim */
    HF__DB_TICKET_ONCE,     /* (name digest tries id): TICKET, on the same condition */
    HF__DB_MARK,            /* (name) -> mark result */
    HF__DB_MARKS_END,       /* (bounds) -> name */
    HF__DB_MARKS,           /* (range) -> mark; by name */
    HF__DB_KEEP_TRY,        /* (outcome tries note): updates the claim's own mark, unless that is done */
    HF__DB_UNCOUNT_TRY,     /* (outcome): takes the try back from such a mark, which expires if none is left */
    HF__DB_DELETE_MARK,     /* (name id done written_ms): deletes that mark, even if its try was taken back */
    HF__DB_EXPIRED_MARKS,   /* (now limit) -> name */
    HF__DB_DROP_MARKS,      /* (now) and a list of names: deletes the marks that have expired */
    HF__DB_ESTIMATE_MARKS,  /* -> their number, from the server's statistics */
    HF__DB_PROVE_RIGHTS,    /* changes nothing, but needs each privilege of `once`; may have several results */
    HF__DB_CREATE_MARKS,    /* adds holdfast_mark to the other tables */

    /*
     * The statements of a group (group.h), as "[columns of the set ?0] -> result". Each may be several statements, and
     * has the arguments (client host program pid). `n` is a member's index, and `members` is any number of rows with
     * bits 1 << n. `key` is (n name ticket id lease), and `try` is (n ticket tries outcome). They skip locked rows of
     * holdfast_lock and holdfast_claim.
     */
    HF__DB_BEGIN_GROUP,          /* -> now, and two unused columns */
    HF__DB_SET_CREATE_ROWS,      /* [key]: creates the missing rows, in the order of the names */
    HF__DB_SET_CREATE_ROWS_ONCE, /* [try]: as CREATE_ROW_ONCE */
    HF__DB_SET_TICKETS,          /* [key], with distinct names */
    HF__DB_SET_TICKETS_ONCE,     /* [try]: as TICKET_ONCE */
    HF__DB_SET_JOIN,  /* [n name id kind mode capacity weight lease note not_after queue named_lock]: after TICKETS */
    HF__DB_SET_RENEW, /* [key]: extends the live claims */
    HF__DB_SET_ENTER, /* [key] -> members */
    HF__DB_SET_COUNT_TRIES, /* [try]: directly after SET_JOIN or SET_ENTER, for the claims that it has entered */
    HF__DB_SET_ENTERED,     /* [key] -> members whose claims have entered; only where there is no NOTIFY */
    HF__DB_SET_QUEUES,      /* [key] -> n, and the columns of QUEUE */
    HF__DB_SET_MARKS,       /* [key] -> n, and the columns of MARK */
    HF__DB_SET_DELETE,      /* [key] -> members */
    HF__DB_SET_COMPLETE,    /* [try] -> members; writes the marks of granted claims, and deletes those claims */
    HF__DB_SET_NOTIFY,      /* [key] -> as NOTIFY */
    HF__DB_SET_UNLOCK,      /* [named_lock] */
    HF__DB_STATEMENTS
};

#define HF__DB_BEGIN_GROUP_COLUMNS 3 /* no other result of a group has this many */

#endif
