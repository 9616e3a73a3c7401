/* SPDX-License-Identifier: MIT */
#include "transaction/work.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/unicode.h"
#include "transaction/values/result.h"

/* A text that lasts until the work returns. */
typedef struct kept_text {
    struct kept_text *next;
    char              bytes[];
} kept_text;

struct hf_tx {
    hf__session *session;
    hf__scope   *scope; /* NULL in a transaction that the program has begun */
    hf_tx       *outer; /* the work on another connection that this thread has interrupted, or NULL */
    kept_text   *texts;
    hf_error     failure; /* the first one; until then, its status is HF_OK */
};

static _Thread_local hf_tx *running;

int hf_tx_status(const hf_tx *tx, hf_error *err)
{
    if (tx == NULL)
        return hf__fail(err, HF_EINVALID, "the `tx` argument is NULL");
    if (tx->failure.status != HF_OK && err != NULL)
        *err = tx->failure;
    return tx->failure.status;
}

static bool is_healthy(const hf_tx *tx)
{
    return hf_tx_status(tx, NULL) == HF_OK;
}

/* Fails the transaction unless the condition holds. Returns whether it is still healthy. */
static bool require(hf_tx *tx, bool condition, int status, const char *otherwise)
{
    if (!condition && is_healthy(tx))
        hf__fail(&tx->failure, status, "%s", otherwise);
    return condition && is_healthy(tx);
}

static bool require_memory(hf_tx *tx, bool has_memory)
{
    return require(tx, has_memory, HF_EEXHAUSTED, "out of memory in the work");
}

/* Outside the transaction, a statement would commit by itself, and without a guard. */
static bool require_transaction(hf_tx *tx)
{
    return is_healthy(tx) &&
           require(tx, tx->session->adapter.in_transaction(tx->session->connection), HF_ETRANSACTION,
                   "the transaction has ended inside the work, which must not commit, roll back or ignore an error; "
                   "some of its writes may have committed");
}

/* Returns room for `len` bytes and a NUL, or NULL after a failure. */
static char *new_text(hf_tx *tx, size_t len)
{
    kept_text *text = malloc(sizeof *text + len + 1);

    require_memory(tx, text != NULL);
    if (text == NULL)
        return NULL;
    text->next = tx->texts;
    tx->texts = text;
    return text->bytes;
}

/* ------------------------------------------------------------------ statements -------------------------------- */

/* The drivers take a length as an int. */
static bool is_valid(hf_param param)
{
    if (param.type == HF_PARAM_TEXT || param.type == HF_PARAM_BLOB)
        return param.bytes != NULL && param.number >= 0 && param.number <= INT_MAX;
    return (param.type == HF_PARAM_NULL || param.type == HF_PARAM_INT) && param.bytes == NULL;
}

static bool are_valid(const hf_param params[], size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (params == NULL || !is_valid(params[i]))
            return false;
    return true;
}

static int fail_statement(hf_tx *tx, const hf__sql_error *error)
{
    hf__sql_error_of_work(error, &tx->failure);
    hf__session_note_take_over(tx->session, error, &tx->failure);
    return tx->failure.status;
}

int hf_tx_sql(hf_tx *tx, const char *sql, const hf_param params[], size_t count)
{
    require(tx, sql != NULL, HF_EINVALID, "the `sql` argument is NULL");
    require(tx, are_valid(params, count), HF_EINVALID, "a parameter is too long, or not from hf_int() or a sibling");
    if (require_transaction(tx) && !hf__session_try(tx->session, sql, params, count))
        fail_statement(tx, &tx->session->reply.error);
    require_transaction(tx);
    return hf_tx_status(tx, NULL);
}

int hf_tx_fail(hf_tx *tx, const char *sqlstate, int number, const char *message)
{
    hf__sql_error error;

    hf__sql_error_set(&error, sqlstate, number, message);
    return is_healthy(tx) ? fail_statement(tx, &error) : hf_tx_status(tx, NULL);
}

/* ------------------------------------------------------------------ rows -------------------------------------- */

size_t hf_tx_rows(const hf_tx *tx)
{
    if (!is_healthy(tx))
        return 0;
    size_t returned = hf__tx_reply_rows(&tx->session->reply);
    return returned > 0 ? returned : tx->session->reply.changed;
}

static void refuse_value(hf_tx *tx, size_t row, size_t column, const char *reason)
{
    hf__fail(&tx->failure, HF_EINVALID, "the work has read row %zu, column %zu of a statement, but that value %s", row,
             column, reason);
}

static bool find_value(hf_tx *tx, size_t row, size_t column, const char **text, size_t *len)
{
    if (!is_healthy(tx))
        return false;
    if (hf__tx_reply_find(&tx->session->reply, row, column, text, len))
        return true;
    refuse_value(tx, row, column, "does not exist");
    return false;
}

/* Returns NULL after a failure. */
static const char *find_text(hf_tx *tx, size_t row, size_t column)
{
    const char *text;
    size_t      len;

    if (!find_value(tx, row, column, &text, &len))
        return NULL;
    if (text != NULL && strlen(text) == len)
        return text;
    refuse_value(tx, row, column, text == NULL ? "is NULL" : "has a NUL; select it in hexadecimal");
    return NULL;
}

bool hf_tx_is_null(hf_tx *tx, size_t row, size_t column)
{
    const char *text;
    size_t      len;

    return find_value(tx, row, column, &text, &len) && text == NULL;
}

const char *hf_tx_text(hf_tx *tx, size_t row, size_t column)
{
    const char *text = find_text(tx, row, column);
    char       *copy = text != NULL ? new_text(tx, strlen(text)) : NULL;

    return copy != NULL ? memcpy(copy, text, strlen(text) + 1) : "";
}

int64_t hf_tx_int(hf_tx *tx, size_t row, size_t column)
{
    const char *text = find_text(tx, row, column);
    char       *end;

    if (text == NULL)
        return 0;
    errno = 0;
    int64_t number = strtoll(text, &end, 10);
    if (errno == 0 && end != text && *end == '\0')
        return number;
    refuse_value(tx, row, column, "is not an integer of 64 bits");
    return 0;
}

/* ------------------------------------------------------------------ the result -------------------------------- */

static bool require_scope(hf_tx *tx)
{
    return is_healthy(tx) && require(tx, tx->scope != NULL, HF_EINVALID, "only hf_transact() keeps a work's result");
}

int hf_tx_result(hf_tx *tx, const void *bytes, size_t len)
{
    if (require_scope(tx) &&
        require(tx, bytes != NULL || len == 0, HF_EINVALID, "the result is NULL, but its length is not 0"))
        require_memory(tx, hf__tx_result_encode(&tx->scope->result, bytes, len));
    return hf_tx_status(tx, NULL);
}

int hf_tx_result_json(hf_tx *tx, const char *json)
{
    if (require_scope(tx) &&
        require(tx, json != NULL && hf__is_utf8(json), HF_EINVALID, "the result's JSON is NULL, or not UTF-8"))
        require_memory(tx, hf__tx_result_encode_json(&tx->scope->result, json));
    return hf_tx_status(tx, NULL);
}

int hf_tx_resultf(hf_tx *tx, const char *format, ...)
{
    va_list args;
    char   *text;

    va_start(args, format);
    int len = format != NULL ? vsnprintf(NULL, 0, format, args) : -1;
    va_end(args);
    if (!require(tx, len >= 0, HF_EINVALID, "the result cannot be printed") || (text = new_text(tx, len)) == NULL)
        return hf_tx_status(tx, NULL);
    va_start(args, format);
    vsnprintf(text, (size_t)len + 1, format, args);
    va_end(args);
    return hf_tx_result(tx, text, (size_t)len);
}

/* ------------------------------------------------------------------ running ----------------------------------- */

int hf__tx_work_refuse_nesting(hf_error *err)
{
    static const char text[] = "a transaction was begun inside the work of another; give all names to the outer call";
    hf_tx            *tx = running;

    while (tx != NULL && tx->scope == NULL)
        tx = tx->outer;
    if (tx == NULL)
        return HF_OK;
    require(tx, false, HF_ETRANSACTION, text);
    return hf__fail(err, HF_ETRANSACTION, "%s", text);
}

static void free_texts(kept_text *text)
{
    for (kept_text *next; text != NULL; text = next) {
        next = text->next;
        free(text);
    }
}

int hf__tx_work_run_inside(hf_tx *tx, hf_work_fn *work, void *arg, hf_error *err)
{
    int returned = work(tx, arg);

    if (returned != 0 && is_healthy(tx)) {
        hf__fail(&tx->failure, HF_EWORK, "the work has returned %d, so %s", returned,
                 tx->scope != NULL ? "its transaction was rolled back" : "roll back its transaction");
        tx->failure.sys = returned;
    }
    return hf__tx_require_open(tx, err);
}

int hf__tx_work_run(hf__session *session, hf__scope *scope, hf_work_fn *work, void *arg)
{
    hf_tx tx = {.session = session, .scope = scope, .outer = running};

    hf__tx_reply_clear(&session->reply);
    running = &tx;
    int status = hf__tx_work_run_inside(&tx, work, arg, NULL);
    running = tx.outer;
    free_texts(tx.texts);
    if (status == HF_OK && scope != NULL && scope->result.len == 0)
        hf_tx_result(&tx, NULL, 0);
    return hf_tx_status(&tx, &session->err);
}

/* ------------------------------------------------------------------ for hf_lock_in() -------------------------- */

/* Marks an hf_db whose connection is an hf_tx. So a work is found even on another thread. */
static const hf_db_adapter adapter_of_work = {.size = sizeof adapter_of_work};

hf_db hf_tx_db(hf_tx *tx)
{
    return (hf_db){&adapter_of_work, tx};
}

hf_tx *hf__tx_of(hf_db db)
{
    hf_tx *tx = running;

    if (db.adapter == &adapter_of_work)
        return db.connection;
    while (tx != NULL && tx->session->connection != db.connection)
        tx = tx->outer;
    return tx;
}

hf_db hf__tx_connection(const hf_tx *tx)
{
    return (hf_db){&tx->session->adapter, tx->session->connection};
}

hf__session *hf__tx_session(const hf_tx *tx)
{
    return tx->session;
}

hf__scope *hf__tx_scope(const hf_tx *tx)
{
    return tx->scope;
}

int hf__tx_require_open(hf_tx *tx, hf_error *err)
{
    require_transaction(tx);
    return hf_tx_status(tx, err);
}

void hf__tx_fail_with(hf_tx *tx, const hf_error *failure)
{
    if (is_healthy(tx))
        tx->failure = *failure;
}
