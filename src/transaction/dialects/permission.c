/* SPDX-License-Identifier: MIT */
#include "transaction/dialects/permission.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "transaction/dialects/missing.h"

#define FIRST_ROW "FROM holdfast_guards WHERE name = _binary'%.32s'"

enum { TABLE_IS_DENIED = 1142, MUST_RETRY = 31008, LOCK_IS_LOST = 31010, WORK_HAS_ENDED = 31016 };

hf__permission *hf__permission_new(hf__session *session, bool permits)
{
    hf_id id;

    if (permits && !hf__id_random(&id)) {
        hf__fail(&session->err, HF_EEXHAUSTED, "the system has no random bytes");
        return NULL;
    }
    hf__permission *permission = calloc(1, sizeof *permission);
    if (permission == NULL)
        hf__session_out_of_memory(session);
    else if (permits)
        hf__id_hex(&id, permission->tag);
    return permission;
}

void hf__permission_free(hf__permission *permission)
{
    hf__buffer_finish(&permission->removal);
    free(permission);
}

static bool fail_for_memory(hf__session *session)
{
    hf__tx_reply_clear(&session->reply);
    hf_reply_error(&session->reply, HF_SQLSTATE_NO_MEMORY, 0, "out of memory for a statement");
    return false;
}

/* Sends the statement in `sql`, and empties that. */
static bool send_built(hf__session *session, hf__buffer *sql)
{
    bool has_run = sql->failed ? fail_for_memory(session) : hf__session_try(session, sql->bytes, NULL, 0);

    hf__buffer_finish(sql);
    *sql = (hf__buffer){0};
    return has_run;
}

/* Whether the last statement has missed its routine or table, as it does after the work's USE of another database. */
static bool is_out_of_reach(const hf__session *session)
{
    static const int missing_or_denied[] = {1044, 1046, 1109, 1142, 1146, 1305, 1370};

    for (size_t i = 0; i < sizeof missing_or_denied / sizeof *missing_or_denied; i++)
        if (session->reply.error.number == missing_or_denied[i])
            return true;
    return false;
}

/* ------------------------------------------------------------------ the schema of 0.8 ------------------------- */

static bool prepare_proof(hf__permission *permission, hf__session *session, const char *digests)
{
    hf__buffer sql = {0};
    char      *rest;

    hf__buffer_print(&sql, "SELECT CONCAT(uses, ' ', CRC32(DATABASE())) " FIRST_ROW, digests);
    if (!send_built(session, &sql))
        return session->reply.error.number == TABLE_IS_DENIED;
    long long uses = strtoll(hf__tx_reply_first(&session->reply), &rest, 10);
    long long database_crc = strtoll(rest, NULL, 10);
    snprintf(permission->proof, sizeof permission->proof,
             "SELECT COUNT(*) OR CRC32(DATABASE()) <> %lld " FIRST_ROW
             " AND (uses ^ %lld) >> 26 & 4294967295 = 0 AND (uses - %lld) & 25165824 = 0",
             database_crc, digests, uses, uses);
    return true;
}

static bool enter_in_steps(hf__permission *permission, hf__session *session, const char *digests, int64_t wait_ms)
{
    const char *tag = permission->tag;
    hf__buffer  sql = {0};

    if (!hf__buffer_print(&permission->removal,
                          "SELECT NULLIF(REPLACE(@holdfast_passed, _binary'[%s,-,%s]', _binary''), _binary'') "
                          "INTO @holdfast_passed",
                          tag, digests))
        return fail_for_memory(session);
    hf__buffer_print(&sql, "SELECT CONCAT_WS(_binary'', @holdfast_passed, _binary'[%s,-,%s]') INTO @holdfast_passed",
                     tag, digests);
    if (!send_built(session, &sql))
        return false;
    hf__buffer_print(&sql, "CALL holdfast_lock('#holdfast-digests:%s', %" PRId64 ")", digests, wait_ms);
    if (!send_built(session, &sql))
        return false;
    if (tag[0] == '\0')
        return hf__session_try(session, permission->removal.bytes, NULL, 0);
    return prepare_proof(permission, session, digests);
}

static bool prove_in_steps(const hf__permission *permission, hf__session *session)
{
    if (!hf__session_try(session, permission->proof, NULL, 0))
        return is_out_of_reach(session);
    if (strtol(hf__tx_reply_first(&session->reply), NULL, 10) == 1)
        return true;
    hf_reply_error(&session->reply, "45000", LOCK_IS_LOST,
                   "the work has lost the lock, as by a deadlock that it caught; its later writes may have "
                   "committed by themselves");
    return false;
}

/* ------------------------------------------------------------------ each schema ------------------------------- */

bool hf__permission_enter(hf__permission *permission, hf__session *session, const char *digests, int64_t wait_ms)
{
    size_t     fingerprint = hf__missing_fingerprint(session);
    hf__buffer sql = {0};

    if (!hf__missing_is_noted(HF_ROUTINE_ENTER, fingerprint)) {
        hf__buffer_print(&sql, "CALL holdfast_enter('%s', '%s', '-', %" PRId64 ")",
                         permission->tag[0] != '\0' ? permission->tag : "-", digests, wait_ms);
        if (send_built(session, &sql) || !hf__sql_error_is_missing_schema(&session->reply.error))
            return !session->reply.failed;
        hf__missing_note(HF_ROUTINE_ENTER, fingerprint);
    }
    return enter_in_steps(permission, session, digests, wait_ms);
}

static bool leave_without_routine(const hf__permission *permission, hf__session *session)
{
    char sql[320];

    snprintf(sql, sizeof sql,
             "SELECT NULLIF(REPLACE(@holdfast_passed, CONCAT(_binary'[%s', SUBSTRING_INDEX(SUBSTRING_INDEX("
             "@holdfast_passed, _binary'[%s', -1), _binary']', 1), _binary']'), _binary''), _binary'') "
             "INTO @holdfast_passed",
             permission->tag, permission->tag);
    return hf__session_try(session, sql, NULL, 0);
}

static bool try_leaving(const hf__permission *permission, hf__session *session, bool proves)
{
    char sql[100];

    if (permission->removal.failed) /* so nothing was entered */
        return true;
    if (permission->removal.len > 0)
        return hf__session_try(session, permission->removal.bytes, NULL, 0) &&
               (!proves || permission->proof[0] == '\0' || prove_in_steps(permission, session));
    snprintf(sql, sizeof sql, "CALL holdfast_leave('%s', %s)", permission->tag, proves ? "TRUE" : "FALSE");
    return permission->tag[0] == '\0' || hf__session_try(session, sql, NULL, 0) ||
           (is_out_of_reach(session) && leave_without_routine(permission, session));
}

/* Lets no caller commit or write that ignores the error. With autocommit on, holdfast_leave does not do that. */
static void forbid_writes(hf__session *session)
{
    if (hf__session_clean_up(session, "ROLLBACK AND NO CHAIN NO RELEASE"))
        hf__session_clean_up(session, "START TRANSACTION READ ONLY");
}

bool hf__permission_leave(hf__permission *permission, hf__session *session, bool proves, hf__sql_error *error)
{
    if (try_leaving(permission, session, proves))
        return true;
    *error = session->reply.error;
    bool has_left = error->number == MUST_RETRY || error->number == LOCK_IS_LOST || error->number == WORK_HAS_ENDED;
    if (!has_left && !try_leaving(permission, session, false))
        hf__session_cut(session);
    if (error->number == LOCK_IS_LOST)
        forbid_writes(session);
    return false;
}
