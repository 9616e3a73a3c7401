/* SPDX-License-Identifier: MIT */
#ifndef HOLDFAST_H
#define HOLDFAST_H

/*
 * Holdfast: locks that hold across threads, processes and machines.
 *
 * A client connects to one store, named by a URL. A lock is a handle on a name in that store. Acquiring it gives a
 * grant: the right to the name until the grant's lease ends, and a number (the fence) that rises with each grant.
 *
 * <holdfast/transaction.h> runs a database transaction under locks, and exactly once. <holdfast/admin.h> has the
 * listings and statistics.
 *
 *
 * GUARANTEES
 *
 *  - At most one owner holds a name (or many readers or one writer; or permits up to a limit), as long as each holder
 *    stops at its deadline (hf_left() reaches 0) and the store keeps what it acknowledged.
 *  - A holder that dies blocks others until its lease ends at most, and not at all if the store detects its death.
 *    On etcd and ZooKeeper it blocks them until its client's session ends instead, whatever the lease. Unless the URL
 *    has session=, that is watchdog_ms on etcd (2 to 900 s) and 4/3 of it on ZooKeeper (at least 4 s), within the
 *    server's limits. An election restarts that time.
 *  - A waiter that dies blocks others for watchdog_ms at most, or for that session, however long its lease is.
 *  - Only the owner releases. A late release never touches the next owner's lock, and returns HF_LOST.
 *  - Without a fixed lease, a lease of 30 s is renewed every 10 s while the owning thread lives (the "watchdog").
 *  - When a grant is lost, the holder is notified by its local deadline at the latest.
 *  - Each blocking call returns within its wait plus one server timeout, whatever the server does. Only hf_open(), the
 *    listings, latches, hf_break() and hf_check() go on for as long as each reply comes within that timeout. So do
 *    the calls of a periodic job, for at most ten timeouts.
 *
 *
 * CAVEATS, AND WHAT TO DO ABOUT THEM
 *
 *  - No lease can stop a program that sleeps past its deadline and then writes. Use hf_transact(), or begin each
 *    transaction with a guard, before its first read: see hf_stamp() and <holdfast/guard.h>. A fence that is checked
 *    only on writes loses updates, and a check of hf_left() only makes that rarer.
 *  - After fork() every call on an inherited handle returns HF_EFORKED. In the child, call hf_close() on the inherited
 *    client and open a new one. Until that call, an exec or its exit, the child keeps a dead parent's claims on SQLite
 *    alive for the rest of their lease. daemon() forks, so call it before hf_open(). See examples/prefork.c.
 *  - A signal does not end a wait by itself, and a handler may call only the hf_stop_*() functions: see hf_stop.
 *  - Do not cancel (pthread_cancel) a thread inside a call of this library; use a stop or hf_cancel().
 *  - Coroutines and fibers that share a thread are one owner: they re-enter a thread-owned lock, and do not exclude
 *    each other. Give them HF_OWNER_HANDLE.
 *  - If a thread ends while it owns a lock, renewal stops. The name is free when the lease ends.
 *  - docs/stores/README.md lists the failures that each store does and does not survive.
 *
 *
 * EXAMPLE
 *
 *      hf_client *client;
 *      hf_lock   *lock;
 *      hf_grant   grant;
 *      hf_error   err;
 *
 *      if (hf_open(&client, "sqlite:", NULL, &err) != HF_OK)
 *          return report(err.text);
 *      if (hf_mutex(&lock, client, "order:1001", NULL, &err) != HF_OK)
 *          return report(err.text);
 *      switch (hf_acquire(lock, 3000, &grant, &err)) {
 *      case HF_OK:
 *          charge(order, lock);    // in a transaction that hf_stamp() guards
 *          if (hf_release(lock, &err) == HF_LOST)
 *              reconcile(order);
 *          break;
 *      case HF_BUSY:
 *          printf("busy: %s\n", err.text);
 *          break;
 *      default:
 *          return report(err.text);
 *      }
 *      hf_free(lock);
 *      hf_close(client, 1000);
 *
 *
 * THREADS
 *
 *  Every function may be called from any thread at any time, with these exceptions: hf_free(), hf_free_start() and
 *  hf_close() must be the last call on their object, and hf_dispatch() of one client runs in one thread at a time. Each
 *  callback's comment names the thread that runs it.
 *
 *
 * RETURN VALUES
 *
 *  0 (HF_OK) is success. A positive status is an ordinary outcome, such as a busy lock. A negative status is a failure.
 *  An hf_error argument may be NULL. It belongs to the caller and is written only when the result is not HF_OK. Its
 *  text is a printable sentence that says what failed, on which server, and what to do. Test the status, because the
 *  text may change in any release. docs/reference/errors.md has the remedy for each status.
 *
 *
 * ARGUMENTS
 *
 *  Times are in milliseconds unless a name says otherwise. Each struct of options begins with its size, which macros
 *  such as HF_OPTIONS() and HF_OPTIONS_INIT set. Zero in any other field is its default, and NULL in place of the
 *  options means all defaults.
 */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define HF_VERSION_MAJOR 0
#define HF_VERSION_MINOR 11
#define HF_VERSION_PATCH 0
#define HF_VERSION ((HF_VERSION_MAJOR << 16) | (HF_VERSION_MINOR << 8) | HF_VERSION_PATCH)

#if defined(__GNUC__)
#define HF_API __attribute__((visibility("default")))
#else
#define HF_API
#endif

/*
 * HF_OPTIONS(.lease_ms = 5000, .fair = true) and its siblings give a pointer to options with these fields set. C++ has
 * no compound literals, so there the macros assign the fields. They work inside functions, from C++11 on, and the
 * pointer is valid until the same thread evaluates the same expression again. <holdfast.hpp> has options of its own.
 */
#ifdef __cplusplus
#define HF_MAKE_OPTIONS_(type, ...)                                                                                    \
    ([&]() -> type * {                                                                                                 \
        static thread_local type hf_kept_;                                                                             \
        type                     hf_new_ = type();                                                                     \
        hf_new_.size = sizeof(type);                                                                                   \
        HF_ASSIGN_(hf_new_, __VA_ARGS__, , , , , , , , , , , , );                                                      \
        return &(hf_kept_ = hf_new_);                                                                                  \
    }())
#define HF_ASSIGN_(to, a, b, c, d, e, f, g, h, i, j, k, ...)                                                           \
    (void)(to a), (void)(to b), (void)(to c), (void)(to d), (void)(to e), (void)(to f), (void)(to g), (void)(to h),    \
        (void)(to i), (void)(to j), (void)(to k)
#else
#define HF_MAKE_OPTIONS_(type, ...) (&(type){.size = sizeof(type), __VA_ARGS__})
#endif

/* A client: one process's connection to one store. Opaque. */
typedef struct hf_client hf_client;

/* A lock: a handle on a name. It is cheap, reusable, and may be shared between threads. Opaque. */
typedef struct hf_lock hf_lock;

/* ------------------------------------------------------------------ status ------------------------------------ */

enum hf_status {
    HF_OK = 0,

    /* Ordinary outcomes. */
    HF_BUSY = 1,           /* another owner holds the name, and the wait has timed out */
    HF_CANCELLED = 2,      /* a stop, hf_cancel(), or hf_break() of the waiting claim ended the wait */
    HF_LOST = 3,           /* the grant had ended before this call */
    HF_NOT_OWNER = 4,      /* the calling owner holds no grant through this handle */
    HF_WOULD_DEADLOCK = 5, /* the owner holds the read lock and asked for the write lock */
    HF_DONE = 6,           /* hf_once: the work is already done; see hf_result() */
    HF_MISMATCH = 7,       /* hf_once: the name is bound to another request */
    HF_GAVE_UP = 8,        /* hf_once: all permitted tries have failed */
    HF_STALE = 9,          /* a guard has refused the stamp: see <holdfast/guard.h> */
    HF_RETRY = 10,         /* hf_transact: rolled back after a conflict with another transaction */
    HF_RESULT_LOST = 11,   /* hf_transact: the work is done, but its result cannot be read */

    /* Failures. */
    HF_EINVALID = -1,     /* an argument or an option is wrong; nothing was done */
    HF_EUNSUPPORTED = -2, /* the store does not support the feature */
    HF_ECONFLICT = -3,    /* the name is in use as another kind, or with another limit */
    HF_EUNREACHABLE = -4, /* the store did not reply in time; the client cleans up in the background */
    HF_ENOQUORUM = -5,    /* a majority of servers could not be reached, or too few replicas confirmed */
    HF_EREFUSED = -6,     /* the store refused the request: permissions, configuration, a replaced file */
    HF_EEXHAUSTED = -7,   /* out of memory, disk or descriptors, or more locks than the client can renew */
    HF_EFORKED = -8,      /* this handle belongs to the parent process */
    HF_ECLOSED = -9,      /* the client was closed */

    /* Failures of hf_transact(). */
    HF_ETRANSACTION = -10, /* a transaction was already open, the work has ended its own, or the schema is missing */
    HF_EDATABASE = -11,    /* a statement or the connection has failed */
    HF_EWORK = -12,        /* the work has reported a failure of its own */
    HF_EINDOUBT = -13      /* the commit may or may not have succeeded */
};

/* Returns the name of a status, such as "HF_BUSY". The string is static and never NULL. */
HF_API const char *hf_status_name(int status);

/* The library's version at run time; compare it with HF_VERSION. */
HF_API uint32_t hf_version(void);

/* The holder of a name. Fields that the store does not know are empty or 0. Another process wrote the strings, so
 * escape them before display. */
typedef struct hf_holder {
    char    host[64];    /* host name */
    char    program[32]; /* name of the program */
    char    note[96];    /* the holder's hf_client_options.note or hf_options.note */
    int64_t pid;
    int64_t since_ms; /* wall clock, milliseconds since 1970, when the claim was made */
    int64_t left_ms;  /* the remaining lease, unless it is renewed */
} hf_holder;

typedef struct hf_error {
    int       status;    /* enum hf_status */
    int       sys;       /* the store's error code or an errno value; 0 if there is none */
    char      text[400]; /* a printable message */
    hf_holder holder;    /* filled for HF_BUSY; for HF_DONE, HF_MISMATCH and HF_GAVE_UP as in hf_mark */
} hf_error;

/* Whether a failure may pass, so that a later call is worth trying: the store is unreachable, read-only or full, or its
 * server has refused for a reason that is not known to be permanent, such as a wrong password would be. An acquire
 * that has begun to wait outlasts these failures. Pass the whole hf_error as it was filled. NULL gives false. */
HF_API bool hf_error_is_temporary(const hf_error *err);

/* ------------------------------------------------------------------ clients ----------------------------------- */

/* With grace_ms, a lease is renewed after a third of the rest. At most a third of a lease counts as grace. */
typedef struct hf_client_options {
    uint32_t    size;              /* set by HF_CLIENT_OPTIONS */
    const char *note;              /* shown to clients that find a name busy; at most 95 bytes are kept */
    int64_t     watchdog_ms;       /* the default lease, renewed every third of it; 0: 30,000. 100 ms to 366 days */
    int64_t     server_timeout_ms; /* the longest wait for a reply; 0: the URL's, or 2,000. 10 to 600,000 */
    int64_t     grace_ms;          /* holders stop this long before their deadline, so leases are renewed earlier */
    int64_t     pipe_wait_ms;      /* the longest wait for a password file or kubeconfig that is a pipe; 0: no bound */
    int64_t     pid;               /* listings name this process as the holder, as for an agent; 0: the caller's */
    const char *program;           /* the name of that process; NULL: the caller's */
    int64_t     require_shared;    /* true: sqlite: and memory:, which exclude no other machine, are HF_EUNSUPPORTED */
} hf_client_options;

#define HF_CLIENT_OPTIONS(...) HF_MAKE_OPTIONS_(hf_client_options, __VA_ARGS__)
#define HF_CLIENT_OPTIONS_INIT {sizeof(hf_client_options), NULL, 0, 0, 0, 0, 0, NULL, 0}

/*
 * Opens a client of the store at `url`. The schemes that this build knows are in hf_schemes(). NULL or "" stands for
 * $HOLDFAST_STORE, or else for the URL in the store file, or else it fails. "sqlite:" is the user's local file.
 *
 * Returns HF_OK; HF_EINVALID (no URL, a bad one, an unknown scheme or option), HF_EUNSUPPORTED (a scheme that this
 * build leaves out), HF_EUNREACHABLE, HF_ENOQUORUM (too few servers of a majority answer), HF_EREFUSED, HF_EEXHAUSTED.
 * *client is NULL unless HF_OK.
 */
HF_API int hf_open(hf_client **client, const char *url, const hf_client_options *options, hf_error *err);

#define HF_URL_SIZE 4096

/*
 * Reads the store file, in which a machine names its store: $HOLDFAST_STORE_FILE, or else /etc/holdfast/store. It has
 * one URL, and may have blank lines and comments that begin with '#'. hf_open() reads it by itself.
 *
 * `url` gets the URL with its password. *path is the file's name, and is valid until the environment changes. Without
 * the variable and the file, `url` is empty and *path is NULL.
 *
 * Returns HF_OK; HF_EINVALID (the file is unreadable, empty or wrong), HF_EUNSUPPORTED, HF_EEXHAUSTED.
 */
HF_API int hf_read_store_file(char url[HF_URL_SIZE], const char **path, hf_error *err);

/*
 * Closes the client. It ends all waits with HF_ECLOSED, releases the client's grants, retries undelivered releases
 * for at most drain_ms, and stops the client's threads. Handles stay allocated until hf_free(), and calls on them
 * return HF_ECLOSED. NULL is allowed. The releases have one server timeout besides drain_ms, so a client with tens of
 * thousands of locks needs a drain_ms.
 *
 * On zookeeper:, min_hold_ms keeps a name only while the client is open. hf_close() waits for such names too, for at
 * most drain_ms.
 *
 * In a forked child it releases nothing and returns HF_EFORKED, but the child no longer counts as a sign of its
 * parent's life. There it is async-signal-safe, and may be repeated.
 *
 * Returns HF_OK, or HF_EUNREACHABLE if a release was not delivered in time. That name is free when its lease ends.
 */
HF_API int hf_close(hf_client *client, int64_t drain_ms);

/* Returns the store's URL without passwords. For the embedded store it has the full path. Valid until hf_close(). */
HF_API const char *hf_client_url(const hf_client *client);

/*
 * Both replace passwords with "***" in place, and return their argument. `size` is that of the buffer, and a text that
 * outgrows it loses its end. The first takes a store's URL or connection string, even a mistyped one. The second takes
 * a message that may quote one, and also hides the login of redis://LOGIN@host. The text of an hf_error needs neither.
 */
HF_API char *hf_redact_url(char *url, size_t size);
HF_API char *hf_redact(char *message, size_t size);

/*
 * For a process that holds locks on behalf of another. SQLite frees a dead client's locks at once, unless some process
 * has this FIFO open for reading. It must not read from it. Returns NULL if only leases free the client's locks. Valid
 * until hf_close().
 */
HF_API const char *hf_client_fifo(const hf_client *client);

/* Returns a static, space-separated list of URL schemes. Schemes that this build leaves out are in parentheses. */
HF_API const char *hf_schemes(void);

/* Reads a length of time as the command's flags take it: "10" (seconds), "250ms", "1h30m", "90min", "1w" or "PT10M".
 * It rounds up to a millisecond. Returns HF_OK or HF_EINVALID. */
HF_API int hf_parse_duration(const char *text, int64_t *ms, hf_error *err);

/* Returns the SQL that creates a store's tables ("mysql", "postgresql", "sqlite"), for sites where programs may not
 * create tables. The string is static. Returns NULL if this build lacks the store, or the store has no tables. */
HF_API const char *hf_schema(const char *scheme);

/* ------------------------------------------------------------------ locks ------------------------------------- */

enum hf_owner {
    HF_OWNER_THREAD = 0, /* the calling thread owns the grant and may take it again */
    HF_OWNER_HANDLE = 1  /* the handle owns the grant: any thread may release it, and there is no re-entry */
};

/*
 * Called once, on the client's callback thread, when a grant of this lock is lost. It is not called if hf_release()
 * of that grant comes first and returns HF_LOST, and never after that release has returned. It may call any function
 * of this library except hf_close(), and hf_free() or hf_free_start() of this lock.
 */
typedef void hf_lost_fn(hf_lock *lock, void *arg);

typedef struct hf_options {
    uint32_t    size;        /* set by HF_OPTIONS */
    bool        fair;        /* first come, first served, even if that is not the store's default */
    int         owner;       /* enum hf_owner; semaphores are always owned by the handle */
    int64_t     lease_ms;    /* a fixed lease, never renewed; 0: the watchdog's, renewed. 100 ms to 366 days */
    int64_t     max_hold_ms; /* no renewal beyond this time after the grant; 0: no bound. 100 ms to 366 days */
    int64_t     min_hold_ms; /* the name stays taken this long after the grant, even if released. 0 to 366 days */
    int64_t     weight;      /* permits that one grant of a semaphore takes; 0: 1 */
    size_t      name_len;    /* length of the name in bytes; 0: it ends with NUL */
    const char *note;        /* shown to clients that find the name busy; NULL: the client's note */
    hf_lost_fn *lost;        /* may be NULL */
    void       *lost_arg;
    int64_t     derived; /* 1: the name may contain HF_RESERVED; only for Holdfast's own clients */
} hf_options;

#define HF_OPTIONS(...) HF_MAKE_OPTIONS_(hf_options, __VA_ARGS__)
#define HF_OPTIONS_INIT {sizeof(hf_options), false, 0, 0, 0, 0, 0, 0, NULL, NULL, NULL, 0}

#define HF_LEASE_MIN_MS INT64_C(100)
#define HF_LEASE_MAX_MS INT64_C(31622400000) /* 366 days */
#define HF_NAME_MAX 1024                     /* bytes of a name */
#define HF_RESERVED "#holdfast-"             /* is in the names that Holdfast derives from yours */
#define HF_LIMIT_MAX INT64_C(2147483647)     /* permits of a semaphore */

/*
 * These create a handle and send no request. A name is 1 to 1,024 bytes, any but NUL, without HF_RESERVED. It is
 * compared byte by byte on every store. `options` may be NULL: all defaults. The handle keeps copies of name and note.
 *
 * hf_mutex       one holder.
 * hf_reader      the read lock of a name, which has many readers or one writer.
 * hf_writer      the write lock. hf_downgrade() turns it into the read lock. A thread may also take the read lock too,
 *                and release the write lock first. One that holds only the read lock and asks for the write lock gets
 *                HF_WOULD_DEADLOCK.
 * hf_semaphore   grants whose weights sum up to `limit` at most, 1 to HF_LIMIT_MAX. All users of a name must give the
 *                same limit.
 * hf_all         all of `count` locks or none. The members may be of different clients. The caller still owns them, and
 *                they must outlive this handle. Only the members' options apply, so pass NULL. HF_EUNSUPPORTED
 *                refuses a lost callback, a member made by hf_once(), and a min_hold_ms or weight that no member has.
 *                Fences are read per member (hf_fence). If several members are busy, it may hold some while it waits
 *                for the others. It releases them after at most one server timeout, or a tenth of a member's lease_ms
 *                or max_hold_ms if that is less. So it cannot deadlock, and a stuck member keeps no other one held.
 *
 * Returns HF_OK, HF_EINVALID, HF_EUNSUPPORTED (with the reason), HF_EEXHAUSTED, HF_EFORKED, HF_ECLOSED.
 */
HF_API int hf_mutex(hf_lock **lock, hf_client *client, const char *name, const hf_options *options, hf_error *err);
HF_API int hf_reader(hf_lock **lock, hf_client *client, const char *name, const hf_options *options, hf_error *err);
HF_API int hf_writer(hf_lock **lock, hf_client *client, const char *name, const hf_options *options, hf_error *err);
HF_API int hf_semaphore(hf_lock **lock, hf_client *client, const char *name, int64_t limit, const hf_options *options,
                        hf_error *err);
HF_API int hf_all(hf_lock **lock, hf_lock *const members[], size_t count, const hf_options *options, hf_error *err);

/*
 * Releases the grants still held through the handle, and frees it. No thread may be inside a call on the handle.
 * Non-blocking operations are cancelled, and their `done` is not called. NULL is allowed. It waits for the store, so
 * an event loop calls hf_free_start() instead.
 */
HF_API void hf_free(hf_lock *lock);

/* ------------------------------------------------------------------ acquire, release -------------------------- */

#define HF_NOWAIT INT64_C(0)
#define HF_FOREVER INT64_MAX

typedef struct hf_grant {
    int64_t fence;    /* rises with each exclusive grant of the name; 0: this store has none */
    int64_t lease_ms; /* the requested lease */
    int64_t left_ms;  /* the time until this client's local deadline */
    int64_t waited_us;
    int     level; /* 1: entered; above: re-entered */
    int     votes; /* on a majority store, the number of servers that granted it; otherwise 0 */
} hf_grant;

/*
 * Acquires the lock, waiting at most wait_ms (from HF_NOWAIT to HF_FOREVER). `grant` may be NULL.
 *
 * A thread that already owns the name, through any handle of this client, re-enters without a request to the store.
 * Each acquire needs its own release. An acquire of a handle-owned lock that is held waits like any other.
 *
 * Returns HF_OK; HF_BUSY (see err->holder); HF_CANCELLED; HF_LOST (the owner's earlier grant has ended: release it
 * first); HF_WOULD_DEADLOCK; HF_ECONFLICT; HF_EUNREACHABLE or another failure. Only HF_OK acquires anything. If the
 * store granted the lock after all, the client releases it in the background.
 */
HF_API int hf_acquire(hf_lock *lock, int64_t wait_ms, hf_grant *grant, hf_error *err);

/*
 * Releases one level of the lock. Only the outermost level sends a request to the store. Whatever the result, the
 * handle can be used again.
 *
 * Returns HF_OK; HF_LOST (the grant had already ended; the local state is still cleaned up); HF_NOT_OWNER (nothing
 * was done); HF_EUNREACHABLE (no reply; the client retries the release in the background).
 */
HF_API int hf_release(hf_lock *lock, hf_error *err);

/*
 * After hf_release() or hf_complete() has failed in the store, waits at most wait_ms for the client's retries. They go
 * on until the lease has ended. With HF_NOWAIT it only looks. It is about the last such failure through this handle.
 *
 * Returns HF_OK (the name is released, or marked done); HF_LOST (the grant had ended, and nothing was marked); the
 * failure of the latest retry (the outcome is still unknown); HF_EINVALID (no release of this handle has failed).
 */
HF_API int hf_await_release(hf_lock *lock, int64_t wait_ms, hf_error *err);

/*
 * Turns the calling owner's write lock into a read lock, so that no other writer gets in between. The grant stays with
 * this handle, and is released through it. It has no stamp from now on. The next acquire is a writer's again.
 *
 * Returns HF_OK, also for a grant that is already downgraded; HF_LOST; HF_NOT_OWNER; HF_EINVALID (not a handle of
 * hf_writer, or a re-entered write lock); HF_EUNSUPPORTED (the grant of a token); HF_EUNREACHABLE or another failure
 * (the owner may only read, and the client retries in the background). The owner must release in any case.
 */
HF_API int hf_downgrade(hf_lock *lock, hf_error *err);

/* Returns the milliseconds until the local deadline of the calling owner's grant, or 0 if there is no grant or it is
 * lost. Sends no request. */
HF_API int64_t hf_left(hf_lock *lock);

/* Like hf_left(), but until the end of a fixed lease or of max_hold_ms; HF_FOREVER if the grant has neither. On etcd
 * and ZooKeeper that may be later than the deadline, which follows the session. Only hf_left() is a guarantee. */
HF_API int64_t hf_left_at_most(hf_lock *lock);

/* Returns the fence of the calling owner's grant, or 0 if there is no grant or no fence. Sends no request. */
HF_API int64_t hf_fence(hf_lock *lock);

/*
 * A store's fences fall when it is restored from a backup or replaced. The option "epoch=N" of any store URL adds N
 * times HF_EPOCH_FENCES to each fence that the client reports. Raise it for all clients after such an event; see
 * docs/operation/restore.md.
 */
#define HF_EPOCH_MAX 899
#define HF_EPOCH_FENCES INT64_C(10000000000000000)

#define HF_STAMP_SIZE 128 /* holds any stamp and its NUL */

/*
 * Writes the stamp of the calling owner's grant, by which a guard refuses earlier holders (<holdfast/guard.h>). It is
 * the same for the whole grant, also through a token and after a loss. Sends no request. A stamp is
 *
 *      hs1-<name>-<fence>-<time>-<id>
 *
 * with the first 32 hexadecimal digits of the name's SHA-256, the fence in 19 digits, the grant's time in 13 digits
 * (milliseconds since 1970), and 16 hexadecimal digits. The last three parts are the rank, which is compared as text.
 *
 * Returns HF_OK; HF_NOT_OWNER; HF_EUNSUPPORTED with the reason (a reader, a semaphore, an hf_all, a store without
 * fences, a token of version 0.1).
 */
HF_API int hf_stamp(hf_lock *lock, char stamp[HF_STAMP_SIZE], hf_error *err);

/*
 * Renews the calling owner's grant for lease_ms from now (0: the lock's own lease). It never shortens the lease, and
 * never extends it beyond max_hold_ms.
 *
 * Returns HF_OK, HF_LOST, HF_NOT_OWNER, HF_EINVALID; HF_EUNREACHABLE or HF_ENOQUORUM (the old deadline applies).
 */
HF_API int hf_renew(hf_lock *lock, int64_t lease_ms, hf_error *err);

/* Ends every wait through this handle with HF_CANCELLED, or the next wait if there is none. Any thread may call it. */
HF_API int hf_cancel(hf_lock *lock);

/*
 * Tells why an acquire through this handle is still waiting. Ask before you cancel it, since HF_CANCELLED does not tell
 * a busy lock from a dead store. Any thread may call it. Sends no request.
 *
 * Returns HF_BUSY; the failure that the acquire is outlasting, which is HF_EUNREACHABLE also for a store that is merely
 * silent, and HF_ENOQUORUM for one that waits for its replicas; or HF_OK if no acquire is in progress, or if it has
 * only just begun.
 */
HF_API int hf_wait_status(hf_lock *lock, hf_error *err);

/*
 * Returns a descriptor that becomes readable when a grant taken through this handle is lost. Releasing that grant
 * resets it. The handle owns the descriptor: do not read or close it. Returns a negative status on failure.
 */
HF_API int hf_lost_fd(hf_lock *lock);

/* ------------------------------------------------------------------ non-blocking ------------------------------ */

/*
 * For event loops. hf_acquire_start() begins an acquire and returns at once; `done` is called from hf_dispatch() with
 * its outcome, exactly once. The grant belongs to the handle, whatever its options say. Watch hf_fd() or the faster
 * hf_io_fd() for reading, and call hf_dispatch() when it is readable. `grant` and `err` are valid during the call only;
 * `err` is NULL on HF_OK.
 *
 * They return HF_OK, or a failure: then `done` is not called.
 *
 * The `done` of an hf_all is called from hf_dispatch() of its first member's client. Each member then owns its grant,
 * so none may be listed twice (HF_EINVALID). An hf_all cannot be downgraded (HF_EUNSUPPORTED).
 */
typedef void hf_done_fn(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg);

HF_API int hf_acquire_start(hf_lock *lock, int64_t wait_ms, hf_done_fn *done, void *arg);
HF_API int hf_release_start(hf_lock *lock, hf_done_fn *done, void *arg);
HF_API int hf_downgrade_start(hf_lock *lock, hf_done_fn *done, void *arg);

/*
 * Like hf_free(), but does not wait for the store: the client withdraws the waiters and releases the grants in the
 * background, and hf_close() waits for that. No callback of the handle runs after it has returned, so their arguments
 * may be freed. It waits only for a lost callback that is running; and as hf_free() does for an hf_all that is still
 * held or has an operation in progress, or if the process is out of memory or threads.
 */
HF_API void hf_free_start(hf_lock *lock);

/* Returns a descriptor that is readable when hf_dispatch() has work. Do not read or close it. */
HF_API int hf_fd(hf_client *client);

/*
 * A faster descriptor to watch in place of hf_fd(). On Linux it also becomes readable when a reply of Redis arrives,
 * which hf_dispatch() then reads without the help of another thread. So hf_dispatch() may find no `done` to call. If
 * you dispatch late, the client's own thread reads the reply. Do not read or close the descriptor.
 */
HF_API int hf_io_fd(hf_client *client);

/* Calls `done` for each finished operation. Returns how many it called, or a status below 0. Never blocks. */
HF_API int hf_dispatch(hf_client *client);

/* ------------------------------------------------------------------ stops ------------------------------------- */

/*
 * A stop ends the waits that were given it, and no others. Give each wait its own to cancel it alone, or all waits one
 * to shut down. It is plain memory of the caller's: it belongs to no client and needs no cleanup.
 *
 *      static hf_stop stop = HF_STOP_INIT;
 *      static void on_sigterm(int number) { hf_stop_request(&stop); }
 *      ...
 *      status = hf_acquire_stoppable(lock, HF_FOREVER, &stop, &grant, &err);
 */
typedef struct hf_stop {
    int requested; /* private */
} hf_stop;

#define HF_STOP_INIT {0}

/*
 * These three are async-signal-safe, never block, keep errno, and accept NULL. A request lasts until the reset, so a
 * signal just before the wait is not missed. Reset a stop only after its waits have ended.
 */
HF_API void hf_stop_request(hf_stop *stop);
HF_API bool hf_stop_requested(const hf_stop *stop);
HF_API void hf_stop_reset(hf_stop *stop);

/*
 * Like hf_acquire() and hf_acquire_start(), but the outcome is HF_CANCELLED once the stop is requested, even if the
 * lock is free. The waiter first finishes its request and leaves the store's queue, each within one server timeout. A
 * grant that is already on its way wins, so check the status. A late request leaves no trace in the handle.
 *
 * `stop` may be NULL. It must stay valid until the call returns; for the second form, until `done` is called or the
 * handle is freed.
 */
HF_API int hf_acquire_stoppable(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_grant *grant, hf_error *err);
HF_API int hf_acquire_stoppable_start(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_done_fn *done, void *arg);

/* ------------------------------------------------------------------ once -------------------------------------- */

#define HF_RESULT_MAX 65536 /* bytes of a result */

typedef struct hf_once_options {
    uint32_t    size;        /* set by HF_ONCE_OPTIONS */
    int64_t     keep_ms;     /* how long the store remembers the outcome: 100 ms to 366 days; 0 needs `every` */
    int64_t     tries;       /* the most grants without a success; 0: no bound */
    const void *request;     /* binds the name to these bytes, of which the store keeps a digest; may be NULL */
    size_t      request_len; /* in bytes; 0: the request ends with NUL */
    const char *every;       /* a cron expression such as "0 3 * * 1-5", or a length of time; see hf_period */
    const char *zone;        /* "Europe/Berlin", "UTC", "+05:30"; NULL: $CRON_TZ, $TZ, or the host's zone */
    int64_t     offset_ms;   /* periods begin this much later, or earlier if negative; less than one period */
    int64_t     begun_ms;    /* since 1970: a later acquire belongs to the period of this time; 0: to its own */
    const char *period;      /* a label of hf_period: every acquire belongs to that period; NULL: the clock decides */
    const void *request_sha256; /* in place of `request`: the 32 bytes of its SHA-256, which give the same mark */
} hf_once_options;

#define HF_ONCE_OPTIONS(...) HF_MAKE_OPTIONS_(hf_once_options, __VA_ARGS__)
#define HF_ONCE_OPTIONS_INIT {sizeof(hf_once_options), 0, 0, NULL, 0, NULL, NULL, 0, 0, NULL, NULL}

/*
 * Creates a handle for work that is to be done once. It is a mutex, owned by the handle, whose name can carry a mark.
 * `once` needs keep_ms or `every`, and `options` may be NULL. Returns what hf_mutex() returns. An acquire has three
 * more outcomes:
 *
 * HF_OK        do the work. Then call hf_complete(), or hf_release() if it failed, so that the next caller tries.
 * HF_DONE      the work is done. err->holder says by whom and when, and hf_result() gives the result.
 * HF_MISMATCH  the name's first grant was for another request. A missing request differs from every other.
 * HF_GAVE_UP   `tries` grants have ended without hf_complete().
 *
 * A holder that dies between its work and hf_complete() leaves the name undone, and no fence stops the repeat. Commit
 * a mark with the work (<holdfast/transaction.h>), or make the work safe to repeat.
 *
 * A failed try is remembered for keep_ms from its release. A holder that dies has used its try, which is remembered for
 * one lease plus keep_ms from its grant. min_hold_ms applies only to a try that fails, so it spaces out the tries. An
 * ordinary mutex of the same name excludes the work and ignores the mark. A store that cannot keep marks safely
 * refuses with HF_EUNSUPPORTED.
 */
HF_API int hf_once(hf_lock **lock, hf_client *client, const char *name, const hf_once_options *once,
                   const hf_options *options, hf_error *err);

/*
 * Marks the name done and releases it, in one step of the store. The result is copied, and may be empty.
 *
 * Returns HF_OK; HF_LOST (the grant had ended, and nothing was marked); HF_NOT_OWNER; HF_EINVALID or HF_EEXHAUSTED (the
 * grant is still held); HF_EUNREACHABLE or another failure (the outcome is unknown; the client retries in the
 * background). Those retries end with the client, so call hf_await_release() before you exit, or the work may repeat.
 */
HF_API int hf_complete(hf_lock *lock, const void *result, size_t result_len, hf_error *err);
HF_API int hf_complete_start(hf_lock *lock, const void *result, size_t result_len, hf_done_fn *done, void *arg);

/* Like hf_complete(), but the mark gets this note instead of the grant's, unless it is NULL or empty. Listings and
 * later callers see it in hf_holder. At most 95 bytes are kept. A store of a third party may ignore it. */
HF_API int hf_complete_with_note(hf_lock *lock, const void *result, size_t result_len, const char *note, hf_error *err);

/* Copies at most `size` bytes of the result that came with this handle's last HF_DONE, and adds no NUL. Returns the
 * result's whole length, or HF_EINVALID if there was no HF_DONE. Sends no request. */
HF_API int64_t hf_result(hf_lock *lock, void *buffer, size_t size);

/*
 * Removes the mark of the handle's name or period, so that work which is done, given up or bound to another request
 * runs again. It waits for a run in progress, as hf_acquire() would. It never ends a run. The second form takes a
 * stop, like hf_acquire_stoppable().
 *
 * Returns HF_OK, also if there was no mark; HF_BUSY; HF_EINVALID (not a handle of hf_once); or another failure.
 */
HF_API int hf_forget(hf_lock *lock, int64_t wait_ms, hf_error *err);
HF_API int hf_forget_stoppable(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_error *err);

/* Like hf_forget_stoppable(), but keeps the run from other callers until the handle's next acquire, hf_free() or
 * hf_close(), for one lease at most. It does not with min_hold_ms, or after a lost reply. */
HF_API int hf_force(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_error *err);

/*
 * With `every`, the work is a job that is done once in each period. `every` is a cron expression
 * (docs/reference/cron.md), or a length: "minute", "hour", "day", "week", "month", "quarter", "year", or one from
 * "100ms" to "360d".
 *
 *  - The period of a cron expression lasts from one scheduled time to the next. Its label is the first of them in UTC,
 *    such as "2026-03-29T01:00:00Z". `period` also takes that time on the zone's clock, as in "2026-03-29T03:00".
 *    offset_ms must not be positive.
 *  - An acquire belongs to the period in which it begins, however long it waits or works. Each period has its own mark,
 *    tries, request and result. The mark outlasts its period; keep_ms can only make it last longer.
 *  - Without `period`, a wait of HF_FOREVER ends with that period, and gives HF_BUSY. That holds for hf_force() too.
 *  - An edited cron expression may have a past time before the job's last success, or in its place. An acquire for it
 *    gets HF_DONE, with that success's period, and its result while the mark lasts. `period` or hf_force() runs it.
 *  - An acquire without `zone` returns HF_EINVALID if the zone of the last run gives a cron expression other times. So
 *    does one with "default:" before its zone, by which a client passes its runtime's default zone.
 *  - Without `period`, it also returns HF_EINVALID if the store's clock shows that the host's could use up a period
 *    or repeat one.
 *  - The grant is also the plain mutex of the name, which gives the fence and the stamp. So runs never overlap.
 *  - The last 5 s of a period, at most a tenth of it, count for the next one. Hosts that start together at a boundary
 *    therefore agree, if no clock is further behind than that.
 *  - Lengths above an hour follow the zone's clock: a day may have 23 or 25 hours. Weeks begin on Monday. Shorter
 *    periods count elapsed time and have labels in UTC; only a zone that is given moves their start.
 *  - `period` names any period that begins within 366 days. If its mark has expired, the job's history decides. If
 *    neither that history nor keep_ms reaches back so far, an acquire returns HF_EINVALID, unless it follows hf_force()
 *    or keep_ms is 366 days. Only a run of the current period counts for hf_list_jobs(), unless the job has none and
 *    has been called for the period before in two periods.
 *  - `begun_ms` is for a call that began earlier, for example with a wait for hf_open(). An acquire returns
 *    HF_EUNREACHABLE if that period ended so long ago that its mark may have expired.
 *  - The name has at most HF_JOB_NAME_MAX bytes. An unknown zone is HF_EINVALID. hf_detach() returns HF_EUNSUPPORTED.
 */
typedef struct hf_period {
    char    label[32];             /* "2026", "2026-Q1", "2026-03", "2026-W13", "2026-03-29", "2026-03-29T01:15Z" */
    int64_t start_ms, end_ms;      /* since 1970; end_ms is the next period's start */
    char    name[HF_NAME_MAX + 1]; /* of the period's mark: a key for this job in this period */
} hf_period;

#define HF_JOB_NAME_MAX 960

/* A job uses further names, which listings report. */
#define HF_PERIOD_INFIX "#holdfast-period-" /* follows the job's name in the claims and the mark of a period */
#define HF_JOB_INFIX "#holdfast-job"        /* is in the names of the marks that hf_list_jobs() reads */
#define HF_JOB_PREFIX HF_JOB_INFIX ":"      /* precedes the job's name in the mark of its last run */

/* Gives the period of the handle's grant, or else of its last acquire, or else the current one. Sends no request.
 * Returns HF_OK, or HF_EINVALID for a handle without `every`. */
HF_API int hf_once_period(hf_lock *lock, hf_period *period);

/* Tells the job's history how the process that did the work has ended: with a code, or by a signal if that is not 0.
 * Call it before the release. Sends no request. Returns HF_OK, or HF_EINVALID for a handle without `every`. */
HF_API int hf_once_set_exit(hf_lock *lock, int code, int signal_number);

/* Makes a job known before its first run, whose success is then due by the end of the next period. A repeated call does
 * not move that time. A new `every`, or an earlier offset, counts for hf_check_job() from then on. Returns HF_OK;
 * HF_EINVALID (a handle without `every`); HF_BUSY; or another failure. */
HF_API int hf_once_expect(hf_lock *lock, hf_error *err);

/* ------------------------------------------------------------------ latches ----------------------------------- */

/* A latch waits until others have done some works of hf_once(). It reads their marks four times a second, takes no lock
 * and writes nothing. It has one call or wait at a time. Opaque. */
typedef struct hf_latch hf_latch;

/*
 * The fields from `every` to `period` are those of hf_once_options, and choose one period for all names. Without
 * `every`, a name that is a job's stands for its own period at begun_ms.
 *
 * `consumer` excludes `every`. It is the handle of a periodic job that will use these works as its inputs:
 *
 *  - An input with the same length of period counts neither for a later period than the consumer's, nor for the one
 *    that the consumer's last success used. holdfast(1) has examples.
 *  - An input with a shorter period may also be done for a later period than that at begun_ms.
 */
typedef struct hf_latch_options {
    uint32_t    size;   /* set by HF_LATCH_OPTIONS */
    size_t      needed; /* this many works open the latch; 0: all */
    const char *every;
    const char *zone;
    int64_t     offset_ms;
    int64_t     begun_ms; /* 0: the time of hf_latch_new() */
    const char *period;
    hf_lock    *consumer; /* only hf_latch_new() reads it; may be NULL */
    bool        reuse;    /* the consumer may use the inputs of its last success again, as a forced run does */
} hf_latch_options;

#define HF_LATCH_OPTIONS(...) HF_MAKE_OPTIONS_(hf_latch_options, __VA_ARGS__)
#define HF_LATCH_OPTIONS_INIT {sizeof(hf_latch_options), 0, NULL, NULL, 0, 0, NULL, NULL, false}

/* A mark whose note begins with this is done, but its output is incomplete. A latch counts it as given up. */
#define HF_LOST_OUTPUT_NOTE "holdfast lost output: "

/* Copies the names, and counts a repeated one once. Sends no request. Returns what hf_once() returns. */
HF_API int hf_latch_new(hf_latch **latch, hf_client *client, const char *const names[], size_t count,
                        const hf_latch_options *options, hf_error *err);

/*
 * Waits at most wait_ms, but reads all marks at least once, as a listing would. After that first reading, it outlasts
 * an outage. `stop` may be NULL. The second form is like hf_acquire_stoppable_start(), but needs a thread while it
 * waits, and its `done` gets NULL for the lock and the grant.
 *
 * Returns HF_OK; HF_BUSY (the time is over); HF_GAVE_UP (too many works have used all their tries); HF_CANCELLED; or a
 * failure.
 */
HF_API int hf_latch_wait(hf_latch *latch, int64_t wait_ms, const hf_stop *stop, hf_error *err);
HF_API int hf_latch_wait_start(hf_latch *latch, int64_t wait_ms, const hf_stop *stop, hf_done_fn *done, void *arg);

/* Whether a wait has seen this work done. Sends no request. */
HF_API bool hf_latch_is_done(const hf_latch *latch, const char *name);

/* Ends a non-blocking wait after its current request, without calling its `done`. NULL is allowed. */
HF_API void hf_latch_free(hf_latch *latch);

/* ------------------------------------------------------------------ tokens ------------------------------------ */

#define HF_TOKEN_SIZE 2048 /* holds any token and its NUL */

/*
 * Turns the calling owner's grant into a token: one word of letters, digits, '-' and '_'. The grant then outlives the
 * client and its process, and is not renewed. It lasts at least lease_ms from now (0: the lock's own lease). A token
 * begins with "hf1-". It contains the lock's name and a checksum, but no URL or password.
 *
 * Returns HF_OK (the handle holds nothing now); HF_LOST; HF_NOT_OWNER; HF_EINVALID (a re-entered grant);
 * HF_EUNSUPPORTED (by the store, or for an hf_all, min_hold_ms or max_hold_ms); or another failure. Unless it returns
 * HF_OK, the owner must still release.
 */
HF_API int hf_detach(hf_lock *lock, int64_t lease_ms, char token[HF_TOKEN_SIZE], hf_error *err);

/*
 * Creates a handle that owns the grant of a token, in any client of the same store. The token stays valid. Only
 * hf_renew() extends that grant, and only hf_release() or hf_complete() releases it: hf_free() and hf_close() leave it
 * in the store. The handle does not learn of renewals through other handles. White space around the token is ignored.
 *
 * Returns HF_OK; HF_LOST (the grant has ended, or is of an earlier epoch); HF_EINVALID (not a token); or another
 * failure. *lock is NULL unless HF_OK. `grant` may be NULL.
 */
HF_API int hf_attach(hf_lock **lock, hf_client *client, const char *token, hf_grant *grant, hf_error *err);

/* Returns the name of a handle, or NULL for an hf_all. Valid until hf_free(). */
HF_API const char *hf_name(const hf_lock *lock);

#ifdef __cplusplus
}
#endif

#include "holdfast/admin.h"

#endif
