/* SPDX-License-Identifier: MIT */
#ifndef HOLDFAST_STORE_H
#define HOLDFAST_STORE_H

/*
 * The interface between the core and a store. Programs that only use locks need just <holdfast.h>.
 *
 * A store decides whether a claim can be granted now, and never waits until a lock is free. The core handles owners,
 * re-entry, waiting, renewal and loss. A store may have timers of its own, for deadlines, sessions and expiry.
 *
 *
 * SPLIT PHASE
 *
 *  Every operation (enum hf_verb) is a request, which begin() starts. The store calls request->done(request) exactly
 *  once, possibly before begin() returns or on another thread. During that call it must not hold a lock that begin(),
 *  drive() or unwatch() take. The request and the memory it points to are valid only until done() is called.
 *
 *  The store completes each request by request->deadline_us, if necessary with HF_EUNREACHABLE. That status means that
 *  the outcome is unknown. Contracts 25 and 26 allow some requests more time. Deadlines are on the core's clock, which
 *  is CLOCK_BOOTTIME on Linux, CLOCK_MONOTONIC on FreeBSD, and CLOCK_MONOTONIC_RAW on macOS.
 *
 *
 * THE CONTRACT (tests/stores/conformance tests each rule; comments cite them as "contract N")
 *
 *  A rule keeps its number for good, so some numbers are unused. A name such as `late` is a member of hf_request, or of
 *  the part of its union that the verb selects.
 *
 *   1 Each acquire has a new claim id, and any request may be repeated with that id. A repeated attempt finds the
 *     claim's earlier grant or place in the queue, and renews it. verdict.lease_ms never exceeds the store's lease.
 *   2 The outcome of a failed attempt is unknown. The core always repeats the attempt or releases the claim.
 *   3 After a release is answered, the id is dead. If requests can arrive late (HF_CAP_LATE), the store fails an
 *     attempt after its not_after_us and sets `late`. The core then tries once more, because the store's clock may
 *     have jumped. A release with `unanswered` set leaves a tombstone until not_after_us.
 *   4 A release works in any state of the claim: granted, queued, or unknown to the store.
 *   5 verdict.again_ms limits how long a waiter relies on notifications. A queued claim lives as long as its lease,
 *     and a repeated attempt renews it.
 *   6 Notifications are level-triggered: watch() posts at once if a change since the verdict may have been missed.
 *   7 The store's clock decides expiry.
 *   8 HF_RENEWAL_UNKNOWN neither extends nor ends a grant.
 *  11 The store removes an expired claim under its write lock before it lets another claim pass. A renewal succeeds
 *     only for an unexpired claim, and never shortens a lease.
 *  12 A release with to_shared atomically turns an exclusive claim of HF_KIND_RW into a shared one.
 *  13 An idle name accepts any kind and limit. If the name has live claims of another kind or limit, the answer is
 *     HF_CONFLICTED and the claim is not queued. err.text then says how the name is in use.
 *  14 Breaking a waiting claim by its id ends its wait: the claim's next attempt completes with HF_CANCELLED. A claim
 *     that lost its place in any other way is queued again.
 *
 *  With HF_CAP_ONCE, a name may have a mark. Only claims with `once` look at it, and an expired mark does not exist.
 *
 *  15 An attempt is answered HF_MARKED if the mark is done or has another digest. So is an attempt that would be
 *     granted, if once->tries is above 0 and other claims have used that many. The store calls marked() first. It
 *     removes the claim as a release would, so the next waiter is notified. If a copy that the store itself sent
 *     may still arrive, the store sets `unanswered`, and the core releases the claim.
 *  16 If once->counted, a new grant writes the mark before it is reported: one more try, and the claim's id, digest and
 *     holder. That mark lasts for the lease plus keep_ms. A repeated attempt does not count again.
 *  17 A release with `complete` removes the claim and makes the mark done for keep_ms, in one atomic step, and only if
 *     the claim is granted and unexpired. verdict.found says whether this claim made the mark done, now or earlier.
 *  18 A break leaves the mark alone, unless it has `forgets`.
 *
 *  With HF_CAP_DETACH, a grant may outlive its client.
 *
 *  19 A detach renews a live grant for claim->lease_ms. From then on only its lease, a release or a break ends it. The
 *     store forgets its local state of the claim, and lists the claim as detached. It may change claim->cookie. After
 *     a failed detach the core may still renew and release the claim as before.
 *  20 Any client may attach, renew and release a copy of a detached claim. An attach renews nothing. A detach and an
 *     attach set verdict.found, and verdict.lease_ms to the rest of the lease.
 *
 *  With HF_CAP_ONCE, the count of tries follows what the caller did.
 *
 *  22 once->counted may turn true between two attempts of a granted claim. The later attempt then counts the try. So
 *     the core counts only a grant whose reply it has seen. Contract 15 applies whether or not a claim is counted.
 *  23 A release with HF_TRY_FAILED makes this claim's mark last once->keep_ms from now. If the claim is granted and the
 *     name has no mark, the release writes one with one try. A release with HF_TRY_UNUSED takes this claim's try back,
 *     at most once, and removes a mark that has no try left. Both take effect before the next claim is granted, and
 *     neither changes a mark that is done or that another claim wrote.
 *
 *  A listing without a name may be long. A store may ignore the members that help with that.
 *
 *  24 The store reports every name that begins with `prefix`, and may report others. Between two pages it may
 *     call next_page(), whose result replaces the request's deadline.
 *
 *  A server that answers is not unreachable. A store may ignore these two rules, but then fails far from its server.
 *
 *  25 open(), a listing, a break and a check go on while replies arrive. After each whole reply, the store may move
 *     their deadline to one server timeout from then. The number of such replies must be bounded.
 *  26 A renewal may run past its deadline until useful_until_us, but not long after the first of its claims has an
 *     answer. The store must not rely on one silent connection meanwhile: from deadline_us on it tries another, or
 *     completes the request so that the core does. Other renewals may begin beside it. close() does not wait for it.
 *
 *  With HF_CAP_LEASED_PLACE, only the end of its lease removes a dead or stopped waiter from the queue.
 *
 *  27 The core queues a claim for the watchdog's lease at most. Once the claim is granted, a repeated attempt asks for
 *     the whole lease, and the store extends the grant to it.
 *
 *  A renewal may have more claims than its time allows. The most urgent ones are its last.
 *
 *  28 A store that has answered some claims may answer those that it has not sent with HF_RENEWAL_DEFERRED. The core
 *     repeats them at once. While they are late, it takes no new claims.
 *
 *  A message may reach the server late or twice, after other claims have held the name and written its mark.
 *
 *  29 A write acts only on what its sender saw: it names a claim, or depends on a version that the store has read. So a
 *     break of all grants reads them first. Once it has sent a removal, it chooses no others.
 *  30 With HF_CAP_ONCE, a break with `forgets` has the caller's grant of a mutex in claim_hex. It removes no claim, and
 *     only a mark that the name had during that grant. verdict.found says whether the grant still held. The core
 *     may repeat the request. It may then give that claim `once`, and repeat its attempt.
 *
 *  A server may refuse for a while. One that is loading, read-only or out of connections counts as HF_EUNREACHABLE.
 *
 *  31 If the server is full or cannot persist, a store may set err.sys to ENOSPC, with HF_EEXHAUSTED or HF_EREFUSED.
 *     The first attempt of an acquire then fails, but a caller that already waits goes on.
 *
 *  A store may ignore the next two rules. Its jobs then have no history, and no observer sees that work was given up.
 *
 *  32 A granted attempt of a counted claim sets `tries` to the tries of its mark. A release with HF_TRY_FAILED
 *     gives this claim's mark the release's `note`, unless that is NULL, even if the claim has expired.
 *  33 A mark that is not done has once->tries bytes in place of a result, or none if that exceeds HF_TRIES_SHOWN_MAX.
 *     So a listing reports the bound, in a field that earlier clients use only if the mark is done.
 *
 *  If each waiter reads the whole queue to renew its place, a queue costs the square of its length.
 *
 *  34 The core sets `may_stay` if the claim was far back at its last counted place, and has not been notified since. A
 *     store may then check only that the claim is still queued and blocked, and that no mark refuses it. It renews the
 *     claim, sets `stayed`, and refuses without a place or a holder. A store may ignore or clear `may_stay`.
 *
 *  A server may answer at once, and still have to wait for its replicas. A store may ignore this rule.
 *
 *  35 The store sets `unconfirmed` while an attempt waits for replicas, and leaves it set if the attempt fails for lack
 *     of them. The core may read it at any time, so the store must write it atomically.
 *
 *  With HF_CAP_SETS, the members of a set can share one message.
 *
 *  36 begin_all() begins up to HF_SET_MAX requests on different names, which are either all attempts or all releases.
 *     None is driven, and the first has the earliest deadline. The attempts are the first of their claims, do not
 *     queue, and are for mutexes that are not fair and have no `once`. The store may refuse them all without a holder,
 *     and the core then asks for each name with begin().
 *
 *  Periodic jobs check their host's clock, and take some claims only for their marks. A store may ignore these rules.
 *
 *  37 If the servers have a clock, the first attempt of a claim with `once` sets `clock_ms` to its time, unless the
 *     answer is HF_MARKED. An attempt may instead give the time at which its claim came.
 *  38 If it grants an attempt with `momentary`, a store may end the claim in the same step, and set `released`. No copy
 *     of an attempt may then bring the claim back. The grant counts as in contract 16, but needs no fence.
 */

#include <holdfast.h>

#ifdef __cplusplus
extern "C" {
#endif

#define HF_STORE_ABI 2

typedef struct hf_id {
    unsigned char bytes[16];
} hf_id;

#define HF_DIGEST_SIZE 32
#define HF_TRIES_SHOWN_MAX 1000 /* contract 33 */
#define HF_SET_MAX 500          /* contract 36 */

/* The terms of an hf_once() handle. */
typedef struct hf_once_terms {
    int64_t       keep_ms;
    int64_t       tries;                  /* 0: no bound */
    bool          counted;                /* there is a bound or a request: contracts 16 and 22 */
    unsigned char digest[HF_DIGEST_SIZE]; /* of the request; all zero if there is none */
} hf_once_terms;

/* A claim represents one acquire in the store, waiting or granted. The core owns it. A store writes only `cookie`
 * and `blocker`. */
typedef struct hf_claim {
    hf_id        id;
    const char  *name; /* name_len bytes, then a NUL that does not count */
    size_t       name_len;
    const char  *note; /* NULL: the client's */
    enum hf_kind kind;
    enum hf_mode mode;
    bool         fair;
    int64_t      limit;    /* HF_MODE_COUNTED: permits of the name */
    int64_t      weight;   /* HF_MODE_COUNTED: permits of this claim; else 1 */
    int64_t      lease_ms; /* the lease that the next attempt requests */
    int64_t      cookie;   /* a number for the store's own use, such as a ticket; initially 0 */

    const hf_once_terms *once;     /* NULL: an ordinary lock. Else the claim is a mutex's, and keeps its note */
    int64_t              fence;    /* of the grant; 0 before it */
    bool                 detached; /* the claim comes from a token */
    hf_id                origin;   /* if detached: the client that acquired it */

    /* For the store's use in attempts: what it has last seen of a holder that blocks this claim. Initially 0. */
    struct {
        int64_t  seen_us, left_ms;
        uint64_t id;
    } blocker;
} hf_claim;

enum hf_verb {
    HF_VERB_ATTEMPT = 1,
    HF_VERB_RELEASE,
    HF_VERB_RENEW,
    HF_VERB_LIST,
    HF_VERB_BREAK,
    HF_VERB_CHECK,
    HF_VERB_LIST_MARKS, /* only with HF_CAP_ONCE */
    HF_VERB_DETACH,     /* this and the next only with HF_CAP_DETACH */
    HF_VERB_ATTACH,
};

enum hf_answer {
    HF_REFUSED = 0,
    HF_GRANTED = 1,
    HF_CONFLICTED = 2, /* contract 13 */
    HF_MARKED = 3,     /* contract 15 */
};

typedef struct hf_verdict {
    enum hf_answer answer;
    int64_t        fence;    /* granted: above all earlier ones of the name; 0: none */
    int64_t        lease_ms; /* granted or queued: the lease in the store, counted from its reply */
    int64_t        again_ms; /* refused: the longest time until the next attempt, even without a notification. Granted:
                         * the longest time until the next renewal, if the grant is incomplete; else 0 */
    int64_t        place;    /* refused and queued: 1 is next; 0: not in a queue, or too far back to count */
    hf_holder      holder;   /* refused: one of the holders that block the claim */
    bool           found;    /* release: there was a live claim to remove */
    int64_t        removed;  /* break: how many claims */
    int            votes;    /* granted by a majority store: the number of servers; else 0 */
} hf_verdict;

enum hf_renewal_answer {
    HF_RENEWAL_UNKNOWN = 0, /* the outcome is unknown */
    HF_RENEWAL_RENEWED = 1,
    HF_RENEWAL_HELD = 2, /* the claim exists and was not extended (lease_ms == 0) */
    HF_RENEWAL_GONE = 3,
    HF_RENEWAL_DEFERRED = 4, /* contract 28 */
};

typedef struct hf_renewal {
    hf_claim *claim;
    int64_t   lease_ms;            /* the new lease; 0: only check. If the store renews for less, it writes that here */
    enum hf_renewal_answer answer; /* written by the store */
    int64_t                left_ms;  /* the time until the holder's local deadline */
    int64_t                again_ms; /* initially 0; the store may set it, as in a verdict */
} hf_renewal;

/* How a counted claim ends without a `complete`: contract 23. */
enum hf_try_end {
    HF_TRY_NONE = 0,
    HF_TRY_FAILED = 1, /* the caller had the grant */
    HF_TRY_UNUSED = 2, /* the caller never had the grant */
};

typedef struct hf_request hf_request;

/* Asks whether request->claim can be granted now. */
typedef struct hf_attempt_part {
    bool queue;     /* queue the claim if it is refused */
    bool yield;     /* refuse it if the store knows that other clients are waiting */
    bool may_stay;  /* contract 34 */
    bool momentary; /* contract 38 */

    /* The time until which an earlier refusal guarantees the claim's place in the queue; 0: not queued. If the place is
     * gone before then, or a queued claim's id is dead, the claim was broken (contract 14). */
    int64_t place_until_us;

    /* Passes the mark of an HF_MARKED answer to the core, which copies it. The function takes no lock, and any thread
     * may call it. `request` must not be a copy. `result` has mark->result_len bytes. */
    void (*marked)(hf_request *request, const hf_mark *mark, const unsigned char digest[HF_DIGEST_SIZE],
                   const void *result);

    /* The store may set these. They are initially 0. */
    bool    late;        /* it failed only for not_after_us, and ops->clock_us() is now corrected: contract 3 */
    bool    unanswered;  /* a copy that the store has sent may still arrive: contract 15 */
    bool    stayed;      /* contract 34 */
    bool    unconfirmed; /* contract 35 */
    bool    released;    /* contract 38 */
    int64_t tries;       /* contract 32 */
    int64_t clock_ms;    /* since 1970: contract 37 */
} hf_attempt_part;

/* Ends request->claim. */
typedef struct hf_release_part {
    bool    unanswered; /* an attempt of this claim has not been answered: contract 3 */
    bool    to_shared;  /* contract 12 */
    int64_t keep_ms;    /* keep the name taken this long, unrenewed, even if the holder dies */

    /* For a claim with `once`. */
    bool            complete; /* the work is done: contract 17 */
    const void     *result;   /* if complete: the result_len bytes that the mark keeps */
    size_t          result_len;
    enum hf_try_end try_end; /* if not complete */
    const char     *note;    /* unless NULL, a mark that is written gets this note instead of the claim's */
} hf_release_part;

/* Renews or checks several grants. */
typedef struct hf_renew_part {
    hf_renewal *renewals;
    size_t      count;
    int64_t     useful_until_us; /* contract 26; if it is not after deadline_us, only that applies */
} hf_renew_part;

/* Reports the claims or the marks of request->name. The store calls the functions only inside begin() or drive(). */
typedef struct hf_list_part {
    hf_entry_fn *each;      /* HF_VERB_LIST */
    hf_mark_fn  *each_mark; /* HF_VERB_LIST_MARKS */
    void        *arg;       /* for all three functions */

    /* Contract 24. Each of the two may be NULL. The prefix has at most HF_NAME_MAX bytes. */
    const char *prefix;

    /* Takes the number of keys or rows that the last page covered. Returns the deadline of the next page, or 0 if the
     * store should complete the request now, with HF_OK. */
    int64_t (*next_page)(void *arg, int64_t examined);
} hf_list_part;

/* Removes claims of request->name, or its mark. */
typedef struct hf_break_part {
    const char *claim_hex; /* the claim to remove; NULL: all grants of the name */
    bool        forgets;   /* claim_hex is the caller's own grant, which stays, and the mark goes: contract 30 */
} hf_break_part;

/* Examines the server's set-up. The store calls the function only inside begin() or drive(). */
typedef struct hf_check_part {
    hf_finding_fn *finding;
    void          *arg;
} hf_check_part;

/* A tagged union: only the part that `verb` selects may be read or written. A detach and an attach have no part. */
struct hf_request {
    enum hf_verb verb;
    __extension__ union {         /* C99 has no union without a name */
        hf_attempt_part attempt;  /* HF_VERB_ATTEMPT */
        hf_release_part release;  /* HF_VERB_RELEASE */
        hf_renew_part   renew;    /* HF_VERB_RENEW */
        hf_list_part    list;     /* HF_VERB_LIST, HF_VERB_LIST_MARKS */
        hf_break_part   breaking; /* HF_VERB_BREAK */
        hf_check_part   check;    /* HF_VERB_CHECK */
    };

    /* The subject. An attempt, a release, a detach and an attach have a claim. A break has a name, and so has a
     * listing, unless it is of all names. What a request does not have is NULL. */
    hf_claim   *claim;
    const char *name;
    size_t      name_len;

    int64_t deadline_us;  /* complete by then, on the core's clock: on Linux CLOCK_BOOTTIME, in microseconds */
    int64_t not_after_us; /* of an attempt or a release: contract 3; on the clock of ops->clock_us */
    bool    driven;       /* drive() follows at once: the store may leave the sending to it */

    /* The reply. */
    int        status; /* HF_OK: the verdict or the renewals are valid; < 0: see `err` */
    hf_verdict verdict;
    hf_error   err;

    /* Completion: set by the core, called once by the store. */
    void (*done)(hf_request *request);
    void *owner;

    void *store_data; /* for the store's use while the request runs */
};

/* The core's services to a store. Valid until close() returns. */
typedef struct hf_store_env {
    void *core;

    /* Notifies the core that a name (NULL: any name) may have changed. It returns at once. Any thread may call it,
     * but must not hold a lock that begin(), watch() or unwatch() take. */
    void (*post)(void *core, const char *name, size_t name_len);

    /* Like post(), for one claim of this client that may be granted now or was broken. It wakes only that claim's
     * waiter, so prefer it if the store knows which claim is next. */
    void (*post_claim)(void *core, const hf_id *claim);

    hf_id       client; /* random, new for each client */
    const char *host;   /* this and the next three describe the client, for hf_holder */
    const char *program;
    const char *note;
    int64_t     pid;
    int64_t     server_timeout_ms;

    int64_t watchdog_ms; /* the client's default lease; 0: unknown */
    int64_t renew_ms;    /* the time between renewals of that lease, at most a third of it; 0: unknown */

    /* For open(): names the descriptor that keeps this client's claims alive while any process has it open. hf_close()
     * in a forked child closes the child's copy. May be NULL. */
    void (*set_life_fd)(void *core, int fd);

    /* For open(): names the file of that descriptor, for hf_client_fifo(). The store keeps the string. May be NULL. */
    void (*set_life_path)(void *core, const char *path);
} hf_store_env;

enum hf_capability {
    HF_CAP_IN_CALL = 1 << 0,       /* begin() blocks until the request is complete */
    HF_CAP_LATE = 1 << 1,          /* a message may arrive late: contract 3 */
    HF_CAP_FIFO = 1 << 2,          /* every kind is first come, first served */
    HF_CAP_FENCE = 1 << 3,         /* grants carry a fence */
    HF_CAP_KEEP = 1 << 4,          /* release supports keep_ms (min_hold_ms) */
    HF_CAP_SEMAPHORE = 1 << 5,     /* semaphores */
    HF_CAP_RW = 1 << 6,            /* readers and writers */
    HF_CAP_FAIR = 1 << 7,          /* fair mutexes */
    HF_CAP_SAME_CLOCK = 1 << 8,    /* the store's clock is this machine's: no drift to allow for */
    HF_CAP_LINGER = 1 << 9,        /* keep_ms ends at close(), so the core delays closing */
    HF_CAP_ONCE = 1 << 10,         /* marks: contracts 15 to 18, 22, 23 and 30 */
    HF_CAP_DETACH = 1 << 11,       /* tokens: contracts 19 and 20. Without it the core ignores hf_entry.detached */
    HF_CAP_PREFIX = 1 << 12,       /* a listing with a prefix costs the same whatever else is stored */
    HF_CAP_LEASED_PLACE = 1 << 13, /* contract 27 */
    HF_CAP_NONBLOCKING = 1 << 14,  /* begin() neither blocks nor raises SIGPIPE, so it may run on the user's thread */
    HF_CAP_SHARED_INPUT = 1 << 15, /* the table has share_input() and read_input() */
    HF_CAP_SETS = 1 << 16          /* the table has begin_all(); only with HF_CAP_NONBLOCKING */
};

struct hf_url;

/* A store's private state begins with this. */
typedef struct hf_store {
    const struct hf_store_ops *ops;
    const hf_store_env        *env;
    unsigned                   caps;  /* initially ops->caps; open() may clear bits for this URL */
    const char                *lacks; /* a static text that explains missing capabilities, or NULL */
} hf_store;

/* One table per scheme. No member may be NULL unless it says so. */
typedef struct hf_store_ops {
    int         abi;    /* HF_STORE_ABI */
    const char *scheme; /* "sqlite" */
    size_t      size;   /* of the store's state; the core allocates it zeroed and fills in the hf_store */
    unsigned    caps;   /* enum hf_capability */

    /* Connects. May wait env->server_timeout_ms for each reply (contract 25). On failure nothing is left to close. */
    int (*open)(hf_store *store, const struct hf_url *url, hf_error *err);

    /* Completes all requests and stops the store's threads. The store must not post after it returns. */
    void (*close)(hf_store *store);

    /* Begins a request; see SPLIT PHASE. Called from any thread, with no lock of the core's held. */
    void (*begin)(hf_store *store, hf_request *request);

    /* Does the store's I/O on the calling thread until `request` is done or its deadline has passed. It runs no user
     * code, and passes remaining I/O to another thread before it returns. May be NULL if the store has its own
     * threads or completes requests in begin(). */
    void (*drive)(hf_store *store, hf_request *request);

    /*
     * Start and stop notifications for a refused claim. They must not block. The core may call watch() again after
     * each verdict, and unwatch() for a claim that is not watched. Both are NULL if the store has no notifications;
     * the core then relies on again_ms.
     *
     * If `dozes` is true, a thread is in doze() or about to enter it for as long as the claim is watched. The store
     * then needs no thread of its own to receive notifications.
     */
    void (*watch)(hf_store *store, hf_claim *claim, bool dozes);
    void (*unwatch)(hf_store *store, hf_claim *claim);

    /*
     * doze() polls the store on a thread that waits for a lock. The store may receive notifications and replies
     * there, post, and complete requests. It returns at until_us, after rouse(), after each post or completion, or
     * spuriously. Only one thread is inside at a time.
     *
     * rouse() wakes the thread in doze(), or makes the next doze() return. It may be called with any lock held. Both
     * may be NULL.
     */
    void (*doze)(hf_store *store, int64_t until_us);
    void (*rouse)(hf_store *store);

    /* The store's clock in microseconds, as far as this client knows it. Must not block. */
    int64_t (*clock_us)(hf_store *store);

    /* Returns the store's canonical URL, without secrets and independent of the caller's environment. The store owns
     * the string until close(). If this member is NULL, the core uses the URL as given. */
    const char *(*where)(hf_store *store);

    /*
     * The core uses these two only with HF_CAP_SHARED_INPUT.
     *
     * share_input() is called at most once, with a lock of the core held. It returns a descriptor of the store's that
     * is readable when `fd` is, or when read_input() has work. If it cannot, it returns -1. read_input() completes the
     * requests whose replies have arrived. It runs on the user's thread, and neither blocks nor raises SIGPIPE. The
     * store must complete each request even if read_input() is never called.
     */
    int (*share_input)(hf_store *store, int fd);
    void (*read_input)(hf_store *store);

    /* Like begin(), for several requests: contract 36. The core uses it only with HF_CAP_SETS. */
    void (*begin_all)(hf_store *store, hf_request *const requests[], size_t count);
} hf_store_ops;

/*
 * Adds a store to this process under ops->scheme, before any hf_open() with that scheme. `ops` must stay valid.
 * Built-in schemes cannot be replaced. Returns HF_OK, HF_EINVALID, HF_EEXHAUSTED.
 */
HF_API int hf_store_register(const hf_store_ops *ops);

/* A parsed URL. Strings are percent-decoded and end with NUL. Absent parts are NULL. */
typedef struct hf_url_param {
    const char *key;
    const char *value;
} hf_url_param;

typedef struct hf_url {
    const char         *text; /* the whole URL, with secrets hidden */
    const char         *scheme;
    const char         *user;
    const char         *password;
    const char         *host; /* all hosts as written, with their ports, for stores that take several */
    const char         *path;
    const hf_url_param *params;
    size_t              param_count;
} hf_url;

#ifdef __cplusplus
}
#endif

#endif
