/* SPDX-License-Identifier: MIT */
#ifndef HOLDFAST_TRANSACTION_H
#define HOLDFAST_TRANSACTION_H

/*
 * One call takes locks, runs your work in a transaction of your own database connection, commits, and releases.
 * Another, hf_lock_in(), locks names inside a transaction that is already open, and needs no store.
 *
 * Include the adapter of your driver: <holdfast/libpq.h>, <holdfast/mysql.h> or <holdfast/sqlite3.h>. The database
 * needs the schema of hf_install_guards(). Locks, keys and results are shared with the other languages.
 *
 *
 * GUARANTEES OF hf_transact()
 *
 *  - HF_OK means that the work is committed. No update is lost, even if a holder pauses and loses its lock.
 *  - With a key, the work commits only once. Later calls with that key get the first call's result.
 *  - After one hf_tx_*() function has failed, the later ones do nothing, and the transaction is rolled back, whatever
 *    the work returns. So the work need not check each of them.
 *
 *
 * CAVEATS, AND WHAT TO DO ABOUT THEM
 *
 *  - The work may use its connection directly, but must then pass each error to hf_tx_fail(). MySQL and SQLite undo
 *    only the statement that has failed, and would commit the rest.
 *  - The work must neither commit nor roll back. The call fails if it does, but some of its writes may stay.
 *  - The work must return. Do not leave it by longjmp() or an exception; C++ has <holdfast/transaction.hpp>.
 *  - The call blocks its thread, which can have only one such call at a time. An event loop makes it on another thread.
 *  - The call occupies your connection until it returns, also while it waits for a lock. Give each thread its own
 *    connection, even on SQLite, where another thread's statement would become a part of the work.
 *  - Only your driver can limit the wait for a database that is silent. Set its timeouts or keepalives.
 *  - An effect outside the transaction, such as a mail, is not rolled back. See docs/guide/transactions.md.
 *
 *
 * EXAMPLE
 *
 *      static int charge(hf_tx *tx, void *arg)
 *      {
 *          hf_tx_sql(tx, "UPDATE account SET balance = balance - $1 WHERE id = 7", HF_PARAMS(hf_int(25)));
 *          return hf_tx_resultf(tx, "paid %d", 25);
 *      }
 *      ...
 *      hf_outcome outcome = HF_OUTCOME_INIT;
 *
 *      if (hf_transact(client, HF_NAMES("account:7"), 3000, hf_libpq(conn), charge, NULL,
 *                      HF_TX_OPTIONS(.key = "order:1001", .request = "25 EUR"), &outcome, &err) != HF_OK)
 *          return report(err.text);
 *      puts(outcome.result);
 *      hf_outcome_free(&outcome);
 */

#include <holdfast.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define HF_PRINTF_(text, first) __attribute__((format(printf, text, first)))
#else
#define HF_PRINTF_(text, first)
#endif

/* In C, HF_NAMES("a", "b") and HF_PARAMS(hf_int(7), hf_text(id)) each stand for two arguments: an array and a count. */
#define HF_LIST_(type, ...) (type[]){__VA_ARGS__}, sizeof((type[]){__VA_ARGS__}) / sizeof(type)
#define HF_NAMES(...) HF_LIST_(const char *, __VA_ARGS__)
#define HF_PARAMS(...) HF_LIST_(hf_param, __VA_ARGS__)

/* A connection of yours, as an adapter such as hf_libpq() wraps it. It owns nothing, and needs no cleanup. */
typedef struct hf_db {
    const struct hf_db_adapter *adapter; /* see <holdfast/adapter.h> */
    void                       *connection;
} hf_db;

/* The transaction, as its work sees it. It is valid until the work returns, for one thread at a time. Opaque. */
typedef struct hf_tx hf_tx;

/* ------------------------------------------------------------------ the call ---------------------------------- */

/* Runs on the calling thread. Return 0 to commit, or any other number to roll back. */
typedef int hf_work_fn(hf_tx *tx, void *arg);

#define HF_KEY_MAX 2048 /* bytes of a key */

/* With `every`, the key is also the name of a job in the store, and its work commits once in each period. The four
 * fields from `every` to `period` are those of hf_once_options. */
typedef struct hf_tx_options {
    uint32_t          size;        /* set by HF_TX_OPTIONS */
    int               retries;     /* how often the call may start over after HF_STALE or HF_RETRY */
    const char       *key;         /* the work of this key commits only once; NULL: each call runs the work */
    const void       *request;     /* binds the key to this payload, of which a digest is kept; may be NULL */
    size_t            request_len; /* in bytes; 0: the request ends with NUL */
    int64_t           keep_ms; /* how long the key stays done, from 100 ms; 0: for ever, or with `every` its period */
    const char       *every;
    const char       *zone;
    int64_t           offset_ms;
    const char       *period;
    const hf_options *lock; /* for each of the locks, without name_len; may be NULL */
    const hf_stop    *stop; /* ends the waits before the work, one in the database within a second; may be NULL */
} hf_tx_options;

#define HF_TX_OPTIONS(...) HF_MAKE_OPTIONS_(hf_tx_options, __VA_ARGS__)
#define HF_TX_OPTIONS_INIT {sizeof(hf_tx_options), 0, NULL, NULL, 0, 0, NULL, NULL, 0, NULL, NULL, NULL}

/* All callers of a key get the same result. A JSON string, as Python and Node store text, comes as its plain text. */
typedef struct hf_outcome {
    uint32_t size;    /* set by HF_OUTCOME_INIT; fields beyond it are left out */
    bool     ran;     /* false: an earlier call has done the work */
    bool     is_json; /* the result is JSON, such as an object that another language has returned */
    char    *result;  /* result_len bytes and a NUL; empty if the work has set none. NULL unless HF_OK */
    size_t   result_len;
} hf_outcome;

#define HF_OUTCOME_INIT {sizeof(hf_outcome), false, false, NULL, 0}

/*
 * Locks all the names, begins a transaction on `db`, guards it, runs work(tx, arg), commits, and releases the locks. It
 * needs names, a key, or both. With a key alone, `client` may be NULL. `options` and `outcome` may be NULL. The
 * transaction has the connection's default level of isolation.
 *
 * wait_ms limits the sum of all waits: for the locks, for other transactions in the database, and over retries. The
 * work's own time does not count. With HF_FOREVER, each wait in the database lasts at most 10 s. If many processes wait
 * for the same name on Redis, .lock = HF_OPTIONS(.fair = true) shortens the longest waits.
 *
 * HF_OK            the work is committed, by this call or an earlier one, even if a lock was lost meanwhile.
 * HF_RESULT_LOST   an earlier call has committed it, but its result cannot be read. Not without `outcome`.
 * HF_EINDOUBT      the commit's reply was lost. Repeat a call that has a key; otherwise look at the data first.
 *
 * After any other status, the call has rolled back:
 *
 * HF_BUSY          a wait has timed out. HF_CANCELLED: the stop has ended it.
 * HF_STALE         a lock was lost before the work began, and a later holder has used the database.
 * HF_RETRY         a deadlock or a serialization failure.
 * HF_MISMATCH      the key was done for another request; or its period is done in the store, but not in this database.
 * HF_EWORK         the work has returned the number that is in err->sys.
 * HF_EDATABASE     a statement or the connection has failed. err->sys has MySQL's or SQLite's number.
 * HF_ETRANSACTION  a transaction was already open, a work has ended its own, or the schema is missing or old.
 * HF_EINVALID, HF_EEXHAUSTED, and the other statuses of hf_acquire() and hf_stamp().
 */
HF_API int hf_transact(hf_client *client, const char *const names[], size_t count, int64_t wait_ms, hf_db db,
                       hf_work_fn *work, void *arg, const hf_tx_options *options, hf_outcome *outcome, hf_error *err);

/* Frees the result. The outcome can then be used for another call. NULL is allowed. */
HF_API void hf_outcome_free(hf_outcome *outcome);

/*
 * The first creates or upgrades Holdfast's tables and routines; call it at each start. The second deletes all their
 * expired rows at once, which transactions also do by themselves, a few rows at a time.
 *
 * They return HF_OK; HF_ETRANSACTION (a transaction is open, or the schema needs a repair: see
 * docs/operation/schema.md); HF_EDATABASE; HF_BUSY; HF_RETRY; HF_EINVALID.
 */
HF_API int hf_install_guards(hf_db db, hf_error *err);
HF_API int hf_prune_guards(hf_db db, hf_error *err);

typedef struct hf_install_options {
    uint32_t size;         /* set by HF_INSTALL_OPTIONS */
    int64_t  take_over_ms; /* the silence of take-over: whole seconds up to a day. 0: the setting stays */
} hf_install_options;

#define HF_INSTALL_OPTIONS(...) HF_MAKE_OPTIONS_(hf_install_options, __VA_ARGS__)
#define HF_INSTALL_OPTIONS_INIT {sizeof(hf_install_options), 0}

/* Like hf_install_guards(). `options` may be NULL. With take_over_ms, a waiter also ends the silent holder of a
 * transaction lock, even a healthy one. SQLite has no take-over (docs/operation/take-over.md). */
HF_API int hf_install_guards_with(hf_db db, const hf_install_options *options, hf_error *err);

/* ------------------------------------------------------------------ a transaction lock ------------------------ */

typedef struct hf_lock_in_options {
    uint32_t    size; /* set by HF_LOCK_IN_OPTIONS */
    hf_work_fn *work; /* runs once the names are locked; may be NULL */
    void       *arg;
    hf_db       spare; /* an idle second connection, for take-over and pruning on MySQL; may be left out */

    const char *const *shared; /* further names, which are locked shared */
    size_t             shared_count;
} hf_lock_in_options;

#define HF_LOCK_IN_OPTIONS(...) HF_MAKE_OPTIONS_(hf_lock_in_options, __VA_ARGS__)
#define HF_LOCK_IN_OPTIONS_INIT {sizeof(hf_lock_in_options), NULL, NULL, {NULL, NULL}, NULL, 0}

/*
 * Locks the names until the open transaction of `db` ends. The call neither begins, commits nor rolls back. A
 * transaction may lock a name again. With HF_FOREVER, the wait lasts 10 s. `options` may be NULL.
 *
 * Inside a work, pass hf_tx_db(tx) or the work's connection. If the call fails, so does that work. That takes one
 * round trip. In your own transaction, a call with options->work takes two.
 *
 * A protected table on MySQL accepts writes only while options->work runs.
 *
 * The holders of options->shared exclude only a name's exclusive holders, and get no permission to write to a protected
 * table. A name that is given in both ways is exclusive. With shared names, `count` may be 0.
 *
 * Take-over applies to this lock only after take_over_ms has set it. On MySQL, it comes when the wait has timed out. A
 * call with options->spare then ends the silent holder, waits for another second, and so passes. Inside hf_transact(),
 * the holder is ended after the rollback: that call returns HF_BUSY, and the next one passes. Any other call ends
 * nobody. Nor does an hf_transact() that repeats the silent holder's own key, because it waits for that key first.
 *
 * HF_OK            the names are locked, and the work, if any, has succeeded without losing them.
 * HF_BUSY          the wait has timed out. If no work has begun, the transaction can go on.
 *
 * After any other status, roll back:
 *
 * HF_RETRY         a deadlock, or the transaction's snapshot has missed an earlier holder. Start over.
 * HF_ETRANSACTION  no transaction is open, it has ended or failed in the work, or the schema is missing or old.
 * HF_EWORK, HF_EDATABASE, HF_EINVALID and HF_EEXHAUSTED, as for hf_transact().
 */
HF_API int hf_lock_in(hf_db db, const char *const names[], size_t count, int64_t wait_ms,
                      const hf_lock_in_options *options, hf_error *err);

/* Stands for the work's connection in hf_lock_in(), and in no other call. */
HF_API hf_db hf_tx_db(hf_tx *tx);

/* ------------------------------------------------------------------ inside the work --------------------------- */

enum hf_param_type { HF_PARAM_NULL = 0, HF_PARAM_INT = 1, HF_PARAM_TEXT = 2, HF_PARAM_BLOB = 3 };

/* A parameter of a statement. Pass a decimal or a date as text, and CAST it in the statement, as in
 * CAST(? AS DECIMAL(12, 2)). MySQL would otherwise calculate with the text as a float. */
typedef struct hf_param {
    int         type;   /* enum hf_param_type */
    int64_t     number; /* the integer, or the length of the blob */
    const void *bytes;  /* the text, which ends with NUL, or the blob */
} hf_param;

static inline hf_param hf_int(int64_t number)
{
    hf_param param = {HF_PARAM_INT, number, NULL};
    return param;
}

/* In these two, NULL stands for SQL's NULL. */
static inline hf_param hf_text(const char *text)
{
    hf_param param = {text != NULL ? HF_PARAM_TEXT : HF_PARAM_NULL, 0, text};
    return param;
}

static inline hf_param hf_blob(const void *bytes, size_t len)
{
    hf_param param = {bytes != NULL ? HF_PARAM_BLOB : HF_PARAM_NULL, (int64_t)len, bytes};
    return param;
}

/* Sends one statement, and keeps its rows until the next. The placeholders are the database's own: $1 on PostgreSQL,
 * and ? on the others. Without parameters, pass NULL and 0. Returns what hf_tx_status() returns. */
HF_API int hf_tx_sql(hf_tx *tx, const char *sql, const hf_param params[], size_t count);

/* The number of rows that the last statement has returned, or else changed. After a failure it is 0. */
HF_API size_t hf_tx_rows(const hf_tx *tx);

/*
 * These read a value of the last statement. Rows and columns count from 0. A text is valid until the work returns.
 *
 * The transaction fails with HF_EINVALID if there is no such value, or if it cannot be returned unchanged: a NULL,
 * a fraction as an integer, or a text with a NUL. After a failure they return 0, "" and false.
 */
HF_API int64_t     hf_tx_int(hf_tx *tx, size_t row, size_t column);
HF_API const char *hf_tx_text(hf_tx *tx, size_t row, size_t column);
HF_API bool        hf_tx_is_null(hf_tx *tx, size_t row, size_t column);

/*
 * These set the work's result: to a copy of some bytes, to what printf() would print, or to valid JSON, which other
 * languages parse. With a key it commits with the work. With `every` it must be shorter than HF_RESULT_MAX. They return
 * what hf_tx_status() returns.
 */
HF_API int hf_tx_result(hf_tx *tx, const void *bytes, size_t len);
HF_API int hf_tx_resultf(hf_tx *tx, const char *format, ...) HF_PRINTF_(2, 3);
HF_API int hf_tx_result_json(hf_tx *tx, const char *json);

/* Reports the error of a statement that the work has sent through the driver itself, so that nothing commits and a
 * deadlock can be retried. Pass NULL or 0 for a code that the driver lacks. Returns what hf_tx_status() returns. */
HF_API int hf_tx_fail(hf_tx *tx, const char *sqlstate, int number, const char *message);

/* Returns HF_OK, or the transaction's first failure. Ask before a step that no rollback can undo. */
HF_API int hf_tx_status(const hf_tx *tx, hf_error *err);

#ifdef __cplusplus
}
#endif

#endif
