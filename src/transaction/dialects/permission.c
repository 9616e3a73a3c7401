/* SPDX-License-Identifier: MIT */
#include "transaction/dialects/permission.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"

enum { MUST_RETRY = 31008, LOCK_IS_LOST = 31010, WORK_HAS_ENDED = 31016 };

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

bool hf__permission_enter(const hf__permission *permission, hf__session *session, const char *digests, int64_t wait_ms)
{
    hf__buffer sql = {0};

    if (hf__buffer_print(&sql, "CALL holdfast_enter('%s', '%s', '-', %" PRId64 ")",
                         permission->tag[0] != '\0' ? permission->tag : "-", digests, wait_ms)) {
        hf__session_try(session, sql.bytes, NULL, 0);
    } else {
        hf__tx_reply_clear(&session->reply);
        hf_reply_error(&session->reply, HF_SQLSTATE_NO_MEMORY, 0, "out of memory for a statement");
    }
    hf__buffer_finish(&sql);
    return !session->reply.failed;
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

bool hf__permission_leave(const hf__permission *permission, hf__session *session, bool proves, hf__sql_error *error)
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
