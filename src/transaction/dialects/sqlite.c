/* SPDX-License-Identifier: MIT */
/*
 * The steps of a transaction on SQLite. It has no routines, so this file does what holdfast_open and holdfast_close do
 * on a server. A savepoint proves that the work has not ended the transaction.
 */
#include <stdio.h>
#include <string.h>

#include <holdfast/guard.h>

#include "base/unicode.h"
#include "transaction/dialects/lock.h"
#include "transaction/dialects/scope.h"

#define OPEN_PREFIX "#holdfast-open-"
#define DIGEST_PREFIX "#holdfast-sha256-"
#define DIGEST_NAME_SIZE (sizeof DIGEST_PREFIX + HF_DIGEST_HEX)
#define PAUSE_MAX_MS 10
#define COMMIT_WAIT_MS 1000 /* at least, so that a passing reader does not undo a finished work */

static const char find_state[] = "SELECT CASE WHEN request GLOB '" OPEN_PREFIX "*' THEN 'unfinished'"
                                 " WHEN request <> ?2 THEN 'mismatch' ELSE 'done:' || lower(hex(result)) END"
                                 " FROM holdfast_done WHERE name = ?1 AND expires_at > julianday()";
static const char set_request[] = "UPDATE holdfast_done SET request = ?2 WHERE name = ?1";

/* Unless the program has set a busy timeout, SQLite does not wait for the file by itself. */
static int send_until_free(hf__session *session, hf__send_fn *send, const char *sql, int64_t wait_ms)
{
    hf__wait wait = hf__wait_begin(wait_ms, NULL);
    int      status;

    while ((status = send(session, sql)) == HF_BUSY && hf__wait_left_ms(wait) > 0)
        (void)hf__wait_pause(PAUSE_MAX_MS, NULL, NULL); /* only a stop makes it fail */
    return status;
}

static void vacate(hf__session *session)
{
    hf__occupancy_end(session->occupancy);
    session->occupancy = NULL;
}

/* A BEGIN alone does not keep other threads out, because an error in the work can end the transaction early. */
static int begin(hf__session *session, const char *sql, int64_t wait_ms)
{
    if ((session->occupancy = hf__occupancy_begin(session->connection)) == NULL)
        return hf__session_refuse_occupied(session);
    int status = send_until_free(session, hf__session_run, sql, wait_ms);
    if (status == HF_OK)
        return HF_OK;
    vacate(session);
    bool is_nested = strstr(session->reply.error.message, "within a transaction") != NULL;
    return is_nested ? hf__session_refuse_occupied(session) : status;
}

static void roll_back(hf__session *session)
{
    if (session->occupancy == NULL)
        return;
    hf__session_roll_back(session);
    vacate(session);
}

/* Without a write-ahead log, a commit must wait for the readers. */
static int end_writing(hf__session *session, int64_t wait_ms)
{
    int status =
        send_until_free(session, hf__session_run_commit, "COMMIT", wait_ms > COMMIT_WAIT_MS ? wait_ms : COMMIT_WAIT_MS);

    if (status == HF_OK)
        vacate(session);
    return status;
}

static int run_named(hf__scope *scope, const char *statement, const hf_param params[], size_t count)
{
    return hf__session_run_with(scope->session, hf_guard_statement("sqlite", statement), params, count);
}

/* As on the servers, a key that is not text is replaced by its digest. */
static hf_param mark_name(const char *key, char room[DIGEST_NAME_SIZE])
{
    if (hf__is_utf8(key))
        return hf_text(key);
    hf__hex_digest(room + snprintf(room, DIGEST_NAME_SIZE, DIGEST_PREFIX), key, strlen(key));
    return hf_text(room);
}

static int open_mark(hf__scope *scope)
{
    char     room[DIGEST_NAME_SIZE], open_request[sizeof OPEN_PREFIX + HF_ID_HEX + HF_DIGEST_HEX];
    hf_param name = mark_name(scope->mark.key, room);
    int      status = hf__session_run_with(scope->session, find_state, HF_PARAMS(name, hf_text(scope->mark.request)));

    if (status != HF_OK)
        return status;
    if (hf__tx_reply_rows(&scope->session->reply) > 0)
        return hf__scope_take_state(scope, hf__tx_reply_first(&scope->session->reply));
    snprintf(open_request, sizeof open_request, OPEN_PREFIX "%s%s", scope->nonce, scope->mark.request);
    return run_named(scope, "try_once", HF_PARAMS(name, hf_text(open_request), hf_int(scope->mark.keep_ms)));
}

static int close_mark(hf__scope *scope)
{
    char     room[DIGEST_NAME_SIZE];
    hf_param name = mark_name(scope->mark.key, room);
    int      status = hf__session_run_with(scope->session, set_request, HF_PARAMS(name, hf_text(scope->mark.request)));

    if (status != HF_OK)
        return status;
    return run_named(scope, "complete", HF_PARAMS(name, hf_blob(scope->result.bytes, scope->result.len)));
}

static int open_scope(hf__scope *scope)
{
    int status = begin(scope->session, "BEGIN IMMEDIATE", scope->wait_ms);

    for (size_t i = 0; i < scope->stamps.count && status == HF_OK; i++)
        status = run_named(scope, "join", HF_PARAMS(hf_text(scope->stamps.each[i])));
    if (status == HF_OK && scope->mark.key != NULL)
        status = open_mark(scope);
    return status == HF_OK ? hf__session_run(scope->session, "SAVEPOINT holdfast_work") : status;
}

static int commit(hf__scope *scope)
{
    int status = hf__session_run(scope->session, "RELEASE holdfast_work");

    if (status == HF_OK && scope->mark.key != NULL)
        status = close_mark(scope);
    return status == HF_OK ? end_writing(scope->session, scope->wait_ms) : status;
}

static int run_schema_after(hf__session *session, const char *opening)
{
    int status = begin(session, opening, HF_DATABASE_WAIT_MS);

    if (status == HF_OK)
        status = hf__session_run_schema(session);
    if (status == HF_OK)
        status = end_writing(session, HF_DATABASE_WAIT_MS);
    roll_back(session);
    return status;
}

/* A current schema needs no write lock. But a transaction that has read cannot wait for that lock. */
static int install(hf__session *session)
{
    int status = run_schema_after(session, "BEGIN");

    return status == HF_BUSY ? run_schema_after(session, "BEGIN IMMEDIATE") : status;
}

const hf__scope_dialect hf__scope_sqlite = {
    .name = "sqlite",
    .open = open_scope,
    .commit = commit,
    .roll_back = roll_back,
    .lock = hf__lock_in_sqlite,
    .install = install,
};
