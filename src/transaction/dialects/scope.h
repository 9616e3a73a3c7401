/* SPDX-License-Identifier: MIT */
/*
 * A scope is the part of a transaction between the opening and the close. This has its state, the steps that each
 * dialect provides, and the arguments and answers of the routines (src/transaction/statements.md).
 */
#ifndef HF_TRANSACTION_SCOPE_H
#define HF_TRANSACTION_SCOPE_H

#include "base/hex.h"
#include "base/id.h"
#include "base/name.h"
#include "transaction/session/session.h"
#include "transaction/session/wait.h"

typedef struct hf__stamps {
    char (*each)[HF_STAMP_SIZE]; /* sorted, so that all transactions lock their rows in one order */
    size_t count;
} hf__stamps;

/* The row that commits with the work. */
typedef struct hf__key_mark {
    const char *key;                    /* NULL: there is no mark */
    char        request[HF_DIGEST_HEX]; /* empty: there is no payload */
    int64_t     keep_ms;
} hf__key_mark;

typedef struct hf__scope {
    hf__session *session;
    hf__stamps   stamps;
    hf__key_mark mark;
    int64_t      wait_ms; /* of the opening or the commit, for other transactions */
    char         nonce[HF_ID_HEX];

    bool       is_done; /* the opening has found the key's work done */
    hf__buffer result;  /* in its stored form */
    hf__buffer sql;     /* the statement that is being built */
    hf__buffer blocked; /* on MySQL: the digests whose holders take-over examines after the rollback */

    char awaited[HF_SHOWN_NAMES]; /* the locks that a warning of take-over names */
} hf__scope;

struct hf__lock_call;

typedef struct hf__scope_dialect {
    const char *name;
    int (*open)(hf__scope *scope);           /* begins, guards the stamps, and opens or finds the mark */
    int (*commit)(hf__scope *scope);         /* closes the scope, and commits */
    void (*roll_back)(hf__session *session); /* follows each open() that has led to no commit, even a failed one */
    int (*lock)(const struct hf__lock_call *call);
    int (*install)(hf__session *session);
    const char *prune;     /* NULL: the tables prune themselves */
    const char *take_over; /* the call without its argument; NULL: there is none */
} hf__scope_dialect;

extern const hf__scope_dialect hf__scope_postgresql, hf__scope_mysql, hf__scope_sqlite;

/* On MySQL, prunes for the rows that a call has added. The session has no transaction. A failure is ignored. */
void hf__sweep_now_and_then(hf__session *idle, size_t rows);

/* These build the call of a routine in scope->sql, and send it. The nonce is always its first argument. */
void              hf__routine_begin(hf__scope *scope, const char *verb_and_name);
void              hf__routine_add_opening(hf__scope *scope);
void              hf__routine_add_key(hf__scope *scope);
void              hf__routine_add_result(hf__scope *scope);
void              hf__routine_add_number(hf__scope *scope, int number);
[[nodiscard]] int hf__routine_send(hf__scope *scope, hf__send_fn *send);

/* Acts on a state of the mark, such as "run" or "mismatch". */
[[nodiscard]] int hf__scope_take_state(hf__scope *scope, const char *state);

/* The same for the answer of an opening, which is in the session's reply. */
int hf__scope_take_answer(hf__scope *scope);

#endif
