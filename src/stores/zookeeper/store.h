/* SPDX-License-Identifier: MIT */
/*
 * The shared state of a ZooKeeper store, and its mutex.
 *
 * Three kinds of thread use it. Callers begin operations and read the replies (io.h). The timer thread does the
 * remaining I/O, times requests out and ends expired leases. The session thread opens and closes handles of the C
 * client, which can block.
 *
 * The mutex is never held while done() or post() runs: completions and notifications are deferred until
 * hf__zk_unlock(). The C client is called under the mutex, and so it calls back under the mutex. None of these calls
 * blocks.
 */
#ifndef HF_ZOOKEEPER_STORE_H
#define HF_ZOOKEEPER_STORE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include <holdfast/store.h>

#include "base/heap.h"
#include "base/loop.h"
#include "base/table.h"
#include "stores/zookeeper/clib.h"
#include "stores/zookeeper/config.h"
#include "stores/zookeeper/note.h"
#include "stores/zookeeper/queue.h"

typedef struct hf__zk        hf__zk;
typedef struct hf__zk_claim  hf__zk_claim;
typedef struct hf__zk_op     hf__zk_op;
typedef struct hf__zk_call   hf__zk_call;
typedef struct hf__zk_watch  hf__zk_watch;
typedef struct hf__zk_driver hf__zk_driver;

/* An interval in which the server received something from this client. */
typedef struct hf__zk_heartbeat {
    int64_t from_us, until_us;
} hf__zk_heartbeat;

#define HF__ZK_HEARTBEATS 16

/* A completion or notification that is delivered after the mutex is released. */
typedef struct hf__zk_completion {
    struct hf__zk_completion *next;
    hf_request               *request;    /* the request to complete; NULL for a notification */
    bool                      notify_all; /* notify all waiters, not only `claim` */
    hf_id                     claim;
} hf__zk_completion;

struct hf__zk {
    hf_store           base;
    hf__zk_config      config;
    pthread_mutex_t    mutex;   /* guards everything below */
    pthread_cond_t     changed; /* signals changes of the session's state */
    zhandle_t         *handle;
    bool               connected, expired, auth_failed, closing, opening;
    bool               verified;        /* the peer has replied to a request, so it is ZooKeeper */
    bool               auth_required;   /* the servers demand credentials that were not given */
    int                probe;           /* enum hf__zk_probe, if open() got no session */
    bool               keepalive_set;   /* on the current socket */
    bool               skip_backoff;    /* just disconnected: skip the C client's backoff */
    bool               stale;           /* replace the handle, but keep its session */
    int64_t            disconnected_us; /* when the handle lost its connection; else 0 */
    clientid_t         resume_id;       /* the session for the next handle; all 0: a new one */
    unsigned           generation;      /* counts the handles opened */
    char              *addresses;       /* the resolved hosts; owned by the session thread */
    size_t             address_count;
    size_t             pending_calls;                 /* calls without a reply */
    int64_t            pending_since_us;              /* since when there has been such a call */
    int64_t            last_input_us;                 /* last input, or last time without a socket */
    unsigned           failovers;                     /* consecutive servers abandoned for silence */
    int64_t            session;                       /* its id; 0: none yet; -1: ended */
    int64_t            session_ms;                    /* negotiated timeout */
    int64_t            connect_start_us;              /* the leader saw the connection open after this time */
    hf__zk_heartbeat   heartbeats[HF__ZK_HEARTBEATS]; /* ring buffer, for this connection */
    unsigned           heartbeat_count;
    unsigned           sessions;
    hf__loop           timer_loop, session_loop;
    int64_t            timer_next_us; /* the timer thread's next run; 0: running */
    hf__heap           deadlines;     /* of operations */
    hf__heap           leases;        /* of claims */
    hf__zk_claim      *claims;        /* by id */
    hf__zk_watch      *watches;       /* by path; of the current handle */
    hf__zk_op         *ops, *parked;
    bool               driver_polling;   /* a driver polls the socket or handles input */
    bool               driver_polled;    /* a driver has polled since the timer thread's last run */
    bool               timer_polling;    /* the timer thread polls the socket */
    unsigned           driver_count;     /* threads in hf__zk_io_drive() */
    int64_t            backoff_until_us; /* no new connection before this time */
    hf__zk_driver     *waiting_drivers;
    hf__zk_completion *deferred_completions, **deferred_tail;
};

void hf__zk_lock(hf__zk *zk);
void hf__zk_unlock(hf__zk *zk); /* also delivers the deferred completions */

/* Bracket every callback from the C client. They lock the mutex only for callbacks from zookeeper_close(), which
 * runs unlocked while zk->handle is NULL. */
void hf__zk_callback_enter(hf__zk *zk);
void hf__zk_callback_leave(hf__zk *zk);

/* Under the mutex: defers a notification for one claim, or for all. */
void hf__zk_post_claim(hf__zk *zk, const hf_id *claim);
void hf__zk_post_all(hf__zk *zk);

/* ---- link.c: the session ---- */

/* The message for ZSESSIONCLOSEDREQUIRESASLAUTH, after which the server closes the connection. Takes the hosts. */
#define HF__ZK_AUTH_REQUIRED                                                                                           \
    "ZooKeeper at %.150s serves only clients that authenticate: give a user and password, "                            \
    "zookeeper://user:password@host; where it wants SASL, this client cannot use it"

/* Why a request got no reply. The text continues "ZooKeeper at HOSTS". */
const char *hf__zk_timeout_reason(const hf__zk *zk);

/* True if no thread may do the handle's I/O any more. The session thread will close it. */
bool hf__zk_handle_is_retired(const hf__zk *zk);

int  hf__zk_session_open(hf__zk *zk, hf_error *err);
void hf__zk_session_close(hf__zk *zk);

/* ---- trust.c: how long a grant may be relied upon ---- */

/* Records a lost connection. Its heartbeats may not have reached the leader, so they are discarded. */
void hf__zk_record_disconnect(hf__zk *zk);

/* Records that the server received something from this client at from_us or later. */
void hf__zk_record_heartbeat(hf__zk *zk, int64_t from_us);

/* How long from now the session is certain to live, given that the leader took part in the reply to a request sent
 * at sent_us. At most three quarters of the session timeout. */
int64_t hf__zk_session_validity_ms(const hf__zk *zk, int64_t sent_us);

/* ---- events.c: what the C client's watchers tell ---- */

void hf__zk_session_event(zhandle_t *handle, int type, int state, const char *path, void *context);

void hf__zk_session_begun(hf__zk *zk);

/* Expires `session` if it is still the current one. For replies with ZSESSIONEXPIRED. */
void hf__zk_session_expire_if_current(hf__zk *zk, int64_t session);

/* Resets the claims of the ended session, whose nodes the server has removed. Notifies their holders and waiters. */
void hf__zk_session_ended(hf__zk *zk);

/* ---- claim.c ---- */

struct hf__zk_claim {
    UT_hash_handle hh;
    hf_id          id;
    unsigned       refs;           /* held by the table and by operations */
    bool           in_table;       /* it can be found by its id */
    hf__timer      lease;          /* when to check for expiry */
    int64_t        lease_end_us;   /* 0: no lease */
    int64_t        valid_until_us; /* end of the grant as reported to the core; 0: none yet */
    int64_t        session;        /* the session that owns its nodes */
    bool           in_doubt;       /* the reply to a create is lost or still pending */
    unsigned       creating;       /* creates in flight */
    bool           lost_create;    /* one of them got no reply */
    bool           held;           /* was granted */
    bool           downgrading;    /* the outcome of a downgrade is still unknown */
    bool           lease_capped;   /* the session's validity is shorter than the lease */
    bool           revoked;        /* its node contained __REVOKE__ */
    bool           kept;           /* released with keep_ms; no longer renewed */
    bool           dead;           /* released or expired: its nodes must be removed */
    bool           cleaning_up;    /* an operation is removing them */
    int            kind, mode;
    int64_t        limit, weight, fence;
    char          *dir;       /* the lock's folder */
    char          *queue_dir; /* the folder of its queue node */
    char          *permit_dir;
    char           prefix[HF__ZK_PREFIX_SIZE];
    char          *node;              /* full path of its queue node; NULL: none known */
    unsigned       queued_generation; /* zk->generation when it was last seen in the queue */
    char         **permits;           /* full paths */
    size_t         permit_count;
    hf__zk_watch  *watch; /* the watch that it waits on */
    hf__zk_claim  *watch_prev, *watch_next;
    bool           watching, pending; /* watched by the core; notified since the last verdict */
    hf__zk_op     *after_cleanup;     /* operations that wait for the cleanup */
};

hf__zk_claim *hf__zk_claim_find(hf__zk *zk, const hf_id *id);
hf__zk_claim *hf__zk_claim_make(hf__zk *zk, const hf_claim *claim); /* adds it; NULL: out of memory */
hf__zk_claim *hf__zk_claim_ref(hf__zk_claim *claim);
void          hf__zk_claim_unref(hf__zk_claim *claim);
void          hf__zk_claim_drop(hf__zk *zk, hf__zk_claim *claim);
void          hf__zk_claim_reset(hf__zk_claim *claim); /* forgets its nodes */

/* Forgets the claim's node, which has vanished. If another client removed it, fails the attempt with HF_CANCELLED
 * and returns true. Returns false if the session has ended or moved to a new handle since: a new handle also
 * connects to servers that restarted with older data and lost the node. */
bool hf__zk_fail_if_broken(hf__zk_op *op);

/* Moves the claim to the current session, and forgets the nodes of an earlier one. */
void hf__zk_claim_enter_session(hf__zk *zk, hf__zk_claim *claim);

/* Extends the lease to lease_ms from now. Never shortens it. */
void hf__zk_claim_extend(hf__zk *zk, hf__zk_claim *claim, int64_t lease_ms);
/* Sets the lease to end in left_ms, even if that shortens it. */
void hf__zk_claim_set_lease(hf__zk *zk, hf__zk_claim *claim, int64_t left_ms);
void hf__zk_claim_clear_lease(hf__zk *zk, hf__zk_claim *claim);

/* Records that the core was promised the grant for valid_ms. After that the core treats it as lost, even if the
 * lease runs longer. */
void hf__zk_claim_extend_validity(hf__zk *zk, hf__zk_claim *claim, int64_t valid_ms);

/* Call when the claim's timer fires. Returns true if the claim has expired, and otherwise rearms the timer. */
bool hf__zk_claim_check_expiry(hf__zk *zk, hf__zk_claim *claim, int64_t now_us);

int64_t hf__zk_claim_left_ms(const hf__zk_claim *claim);

void hf__zk_claim_set_node(hf__zk_claim *claim, const char *path);
bool hf__zk_claim_add_permit(hf__zk_claim *claim, const char *path);
bool hf__zk_claim_has_prefix(const hf__zk_claim *claim, const char *child);

/* True if `path` is in the claim's permit folder. */
bool hf__zk_claim_is_permit(const hf__zk_claim *claim, const char *path);

/* "/dir/child" -> "child" */
const char *hf__zk_basename(const char *path);

/* ---- watch.c: at most one watch a path ---- */

struct hf__zk_watch {
    UT_hash_handle hh;
    hf__zk        *zk;
    bool           armed;   /* set on the server */
    unsigned       setting; /* calls in flight that set it */
    hf__zk_claim  *claims;  /* the claims that wait on it */
    char           path[];
};

hf__zk_watch *hf__zk_watch_get(hf__zk *zk, const char *path); /* finds or creates it; NULL: out of memory */
void          hf__zk_watch_join(hf__zk_watch *watch, hf__zk_claim *claim);
void          hf__zk_watch_leave(hf__zk_claim *claim);
void   hf__zk_watch_call_done(hf__zk_watch *watch, bool armed); /* ends a call that sets it; may free the watch */
void   hf__zk_watch_fired(zhandle_t *handle, int type, int state, const char *path, void *context);
void   hf__zk_watches_drop(hf__zk *zk);       /* after the handle was closed */
size_t hf__zk_watches_size(const hf__zk *zk); /* total length of the paths */

/* ---- call.c: one call to the server ---- */

#define HF__ZK_PENDING 1

struct hf__zk_call {
    hf__zk_op    *op;
    int           rc;   /* ZOK, an error of the C client, or HF__ZK_PENDING */
    char         *path; /* create: the new node */
    struct Stat   stat;
    char        **names; /* children: their names */
    size_t        count;
    char         *data; /* get: the node's data */
    size_t        data_len;
    bool          creates;    /* creates a node of the claim */
    bool          via_leader; /* the leader takes part in the reply */
    bool          optional;   /* creates a folder; if that is forbidden, the folder may still exist */
    hf__zk_watch *watch;      /* the watch that the call sets */
};

/* Each function adds one call to the operation's batch, sends it, and returns it. A claim's nodes get op->node_data. */
hf__zk_call *hf__zk_create(hf__zk_op *op, const char *path, const char *data, size_t len, int mode);
hf__zk_call *hf__zk_create_claim(hf__zk_op *op, const char *dir, int role);
hf__zk_call *hf__zk_create_permit(hf__zk_op *op, int64_t index); /* `index` counts within the grant */
hf__zk_call *hf__zk_delete(hf__zk_op *op, const char *path);
hf__zk_call *hf__zk_exists(hf__zk_op *op, const char *path);
hf__zk_call *hf__zk_get(hf__zk_op *op, const char *path, hf__zk_watch *watch);
hf__zk_call *hf__zk_set(hf__zk_op *op, const char *path, const char *data, size_t len, int version); /* -1: any */
hf__zk_call *hf__zk_children(hf__zk_op *op, const char *path, hf__zk_watch *watch);
hf__zk_call *hf__zk_sync(hf__zk_op *op, const char *path);
void         hf__zk_call_finish(hf__zk_call *call);

/* Creates a folder of the layout's node type. A failure does not fail the batch, because the folder may exist. */
void hf__zk_create_folder(hf__zk_op *op, const char *path, const char *data);

/* Creates the folder `path` and all its ancestors, from the top. Takes hf__zk_depth(path) calls. */
void   hf__zk_create_parents(hf__zk_op *op, const char *path);
size_t hf__zk_depth(const char *path);

/* ---- op.c: a verb on its way ---- */

typedef void hf__zk_step(hf__zk_op *op);

#define HF__ZK_INLINE_CALLS 8

struct hf__zk_op {
    hf__zk            *zk;
    hf__zk_op         *prev, *next;               /* in zk->ops */
    hf__zk_op         *parked_prev, *parked_next; /* waiting for a session or a cleanup */
    hf__zk_op        **list;                      /* the list it is parked on, or NULL */
    hf__zk_completion *completion;                /* preallocated, so completing needs no memory */
    hf_request        *request;                   /* NULL: completed, or internal */
    bool               internal;                  /* continues without a request */
    bool               driven, ready, failed;     /* list, check: drive() waits for ready or failed */
    hf__zk_driver     *driver;                    /* NULL: none at present */
    hf__zk_claim      *claim;                     /* holds a reference */
    hf__zk_step       *start, *step;
    hf__timer          deadline;
    int64_t            session;        /* in which the batch was sent */
    int64_t            sent_us;        /* read before the batch was sent */
    int64_t            leader_sent_us; /* sent_us of the last batch via the leader, or 0 */
    hf__zk_call       *calls, inline_calls[HF__ZK_INLINE_CALLS];
    size_t             count, capacity, pending;
    bool               sending;
    unsigned           tries;
    void              *state; /* private to the operation; freed with it */
    void (*free_state)(void *state);
    /* For attempts. */
    hf_claim         requested;
    char            *node_data;
    size_t           node_data_len;
    /* The result to report once the node is removed. */
    int64_t          place;
    size_t           used; /* permits in use */
    int              status, answer;
    hf_error         err;
    hf__zk_node_data blocker;
};

/* Returns NULL when out of memory. `request` is NULL for an internal operation. */
hf__zk_op *hf__zk_op_new(hf__zk *zk, hf_request *request, hf__zk_step *start, bool driven);
void       hf__zk_op_detach(hf__zk_op *op); /* the driver gives up a driven operation */

/* Starts the operation, or parks it until there is a connection. */
void hf__zk_op_run(hf__zk_op *op);
void hf__zk_op_park(hf__zk_op *op, hf__zk_op **list);
void hf__zk_op_unpark(hf__zk_op *op);

/* Begins a batch of up to `count` calls. `step` runs when all have replies. When out of memory, fails the operation
 * and returns false. */
bool hf__zk_batch(hf__zk_op *op, size_t count, hf__zk_step *step);
void hf__zk_batch_sent(hf__zk_op *op); /* may run the step and free the operation */

void hf__zk_op_answered(hf__zk_call *call);

/* These end the operation and may free it. */
void hf__zk_op_done(hf__zk_op *op);
void hf__zk_op_fail(hf__zk_op *op, int status, const char *format, ...) __attribute__((format(printf, 3, 4)));
void hf__zk_op_fail_rc(hf__zk_op *op, int rc);
void hf__zk_op_expire(hf__zk_op *op); /* its deadline has passed */

/* The batch's worst error, ignoring missing and existing nodes. Connection errors come first. ZOK if there is none. */
int hf__zk_batch_rc(const hf__zk_op *op);

/* Why the claim's missing folder cannot be created: no permission, or an ephemeral parent. ZOK if it can. */
int hf__zk_batch_forbidden_rc(const hf__zk_op *op);

/* True if `rc` means that the reply was lost, so that the call's outcome is unknown. */
bool hf__zk_is_lost(int rc);

/* ---- verbs ---- */

hf__zk_step hf__zk_mutex_start, hf__zk_semaphore_start, hf__zk_release_start, hf__zk_renew_start, hf__zk_list_start,
    hf__zk_break_start, hf__zk_check_start;

/* attempt.c, shared with permits.c */

/* Finds or creates the request's claim. Returns false if the operation has ended or was parked. */
bool hf__zk_attempt_begin(hf__zk_op *op);

/* Counts one more round. After too many, fails the operation and returns false. */
bool hf__zk_next_round(hf__zk_op *op);

/* These complete an attempt. */
void hf__zk_grant(hf__zk_op *op);
void hf__zk_refuse(hf__zk_op *op, int64_t place); /* reports op->blocker as the holder */

/* These remove the claim's nodes and then end the operation: with op->status if that is a failure, else with
 * op->answer. The data of the node holder_path, if given, describes the holder. */
void hf__zk_withdraw(hf__zk_op *op, const char *holder_path);
void hf__zk_withdraw_conflict(hf__zk_op *op, int kind, int64_t limit);
void hf__zk_withdraw_exhausted(hf__zk_op *op);

/* permits.c, adopt.c: a semaphore's attempt */

#define HF__ZK_WEIGHT_MAX 1000 /* nodes of one grant, made in one go */

void        hf__zk_permit_look(hf__zk_op *op);                        /* begins again, from what is known */
hf__zk_step hf__zk_on_held_permits_listed, hf__zk_on_recovery_listed; /* calls: a sync, the queue, the permits */
void        hf__zk_permits_leave(hf__zk_op *op);                      /* its permits go, and it begins again */

/* How many permits are taken in this folder. A name below the semaphore has its folder there too, which is none. */
size_t hf__zk_permits_count(const hf__zk_op *op, const hf__zk_call *folder);

/* Does a mutex, a reader or a writer stand in this folder? */
bool hf__zk_permits_beside_others(const hf__zk_op *op, const hf__zk_call *folder, int *role);

/* heed.c: a holder that ends its grant when it is asked to, where the URL says so; and after a reconnect. */
void hf__zk_revocation_watch(hf__zk *zk, hf__zk_claim *claim);
void hf__zk_revocation_watch_all(hf__zk *zk);

/* keep.c: the rest of a release that leaves the name taken. */
void hf__zk_keep(hf__zk_op *op);

/* release.c: the claim's nodes are to go, whatever happens. */
void hf__zk_cleanup(hf__zk *zk, hf__zk_claim *claim);
void hf__zk_cleanup_all(hf__zk *zk); /* after a reconnect */

#endif
