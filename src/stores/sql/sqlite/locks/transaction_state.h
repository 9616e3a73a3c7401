/* SPDX-License-Identifier: MIT */
/* What a transaction (transaction.h) works with: the statements, the connection, the hooks, and its own state. */
#ifndef HF_STORES_SQLITE_TRANSACTION_STATE_H
#define HF_STORES_SQLITE_TRANSACTION_STATE_H

#include "stores/sql/queue/list.h"
#include "stores/sql/queue/mark.h"
#include "stores/sql/queue/page.h"

/* The statements, as "(arguments) -> result columns". `place` and `holder` are the column groups of
 * stores/sql/queue/row.h, `mark` and `outcome` those of stores/sql/queue/mark.h. Names are compared byte by byte. */
enum hf__sql_statement {
    HF__SQL_QUEUE,   /* (name) -> place; by ticket */
    HF__SQL_HOLDER,  /* (name ticket) -> holder */
    HF__SQL_INSERT,  /* (name place holder) */
    HF__SQL_DELETE,  /* (name ticket) */
    HF__SQL_EXTEND,  /* (name ticket expires): never shortens the lease */
    HF__SQL_KEEP,    /* (name ticket expires zero_id): sets the expiry and clears the client */
    HF__SQL_SHARE,   /* (name ticket mode weight) */
    HF__SQL_RENEW,   /* (name ticket id expires now): extends a claim unless it is expired or released */
    HF__SQL_INSPECT, /* (name ticket id now) -> 1, unless the claim is expired or released */
    HF__SQL_FIND,    /* (name id) -> ticket */
    HF__SQL_NAME,    /* (name now) -> place holder name; unexpired claims, by ticket */
    HF__SQL_OWNERS,  /* -> name client inode; by name */

    /* The rest are prepared at their first use. `wall` is the wall clock. */
    HF__SQL_DETACH,        /* (name ticket expires wall_at_boot): never shortens the lease */
    HF__SQL_NEIGHBOURS,    /* (name after ticket) -> place; three above `after`, from the last one below `ticket` */
    HF__SQL_COUNT_BETWEEN, /* (name ticket ticket most) -> count */
    HF__SQL_MARK,          /* (wall name) -> mark result */
    HF__SQL_CLAIMS_END,    /* (bounds) -> name; this and the next three take the groups of stores/sql/queue/page.h */
    HF__SQL_CLAIMS,        /* (now range) -> as NAME; by name and ticket */
    HF__SQL_MARKS_END,     /* (bounds) -> name */
    HF__SQL_MARKS,         /* (wall range) -> mark; by name */
    HF__SQL_WRITE_MARK,  /* (outcome wall note): copies the holder from the claim's row, and its note if `note` is '' */
    HF__SQL_KEEP_TRY,    /* (the same): sets the lifetime and note of the claim's own mark, unless that is done */
    HF__SQL_UNCOUNT_TRY, /* (outcome wall): takes the try back from such a mark, which expires if none is left */
    HF__SQL_DELETE_MARK, /* (wall name): deletes an unexpired mark */
    HF__SQL_SWEEP_MARKS, /* (wall): deletes some expired marks */
    HF__SQL_STATEMENTS
};

/* The bytes that must be left for each kind of new row. On a full disk, claims that would leave a mark are refused
 * first, then other claims, and last the outcomes of holders. */
#define HF__ROOM_FOR_ONCE (256 << 10)
#define HF__ROOM_FOR_CLAIM (160 << 10)
#define HF__ROOM_FOR_MARK (32 << 10) /* besides its result */

/* A connection. Each function returns HF_OK or an error by the deadline that was given to begin(). */
typedef struct hf__txn_conn_ops {
    /* Opens a transaction. With `write` it takes the write lock and holds it until the transaction ends. */
    int (*begin)(void *conn, bool write, int64_t deadline_us, hf_error *err);
    int (*commit)(void *conn, hf_error *err);
    void (*rollback)(void *conn);

    /* Makes the commits so far survive a power failure. It holds no lock on the file. */
    int (*sync)(void *conn, hf_error *err);

    /* Fails unless that many bytes are left, in the file or on its disk. It needs a write transaction. */
    int (*require_room)(void *conn, int64_t bytes, hf_error *err);

    /* The store's clock, and a ticket above both `above` and the name's earlier tickets. ticket() needs a write
     * transaction. */
    int (*now)(void *conn, int64_t *now_us, hf_error *err);
    int (*ticket)(void *conn, const char *name, size_t len, int64_t above, int64_t *ticket, hf_error *err);

    /* Runs a statement. `row` may be NULL; *changed (may be NULL) is how many rows it matched for writing. */
    int (*run)(void *conn, int statement, const hf__sql_value *args, int count, hf__sql_row_fn *row, void *arg,
               int64_t *changed, hf_error *err);
} hf__txn_conn_ops;

/* The store's hooks. They run inside a transaction, so they must be quick and must not run SQL. */
typedef struct hf__txn_hooks {
    hf__liveness_state (*alive)(void *owner, const hf__liveness *liveness);

    /* Registers a queued claim with the clients that it must watch. This happens before the commit, so a visible
     * claim is always registered. Returns false if out of memory. */
    bool (*add_waiter)(void *owner, const hf_claim *claim, const hf__liveness *clients, size_t count);

    /* Unregisters a claim that no longer waits. */
    void (*remove_waiter)(void *owner, const hf_claim *claim);
} hf__txn_hooks;

/* A waiter to wake after the commit, once the connection is unlocked. */
typedef struct hf__txn_wake {
    hf__liveness liveness; /* of the client */
    hf_id        claim;
} hf__txn_wake;

typedef struct hf__txn_wakes {
    hf__txn_wake *list;
    size_t        count;
    size_t        capacity;
} hf__txn_wakes;

/* The state of one connection, guarded by its mutex. */
typedef struct hf__txn {
    const hf__txn_conn_ops *ops;
    void                   *conn;
    const hf__txn_hooks    *hooks;
    void                   *owner;
    const hf_store_env     *env;
    hf__liveness            self;

    /* The current transaction. */
    bool            shared; /* a group (group.h) begins and ends it, in place of its operations */
    hf__queue       queue;
    const hf_claim *excerpt_for; /* NULL if `queue` is whole */
    size_t          head_count;  /* of an excerpt: the places before its gap */
    const char     *name;
    size_t          name_len;
    int64_t         now_us;
    bool            dirty;   /* something was written */
    bool            durable; /* the change outlives this boot, so the commit is synced */
    hf__txn_wakes  *wakes;
    hf_error       *err;
} hf__txn;

#endif
