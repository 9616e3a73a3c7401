/* SPDX-License-Identifier: MIT */
#include "transaction/dialects/permission.h"

#include <inttypes.h>
#include <stdio.h>

#include <holdfast/guard.h>

enum { LOCK_IS_LOST = 31010 };

bool hf__permission_begin(hf__session *session, const char *tag, const char *lists, bool shares, int64_t wait_ms)
{
    hf__buffer sql = {0};

    if (hf__buffer_print(&sql, "CALL holdfast_begin_%s('%s', '%s', '-', %" PRId64 ", 1)", shares ? "shared" : "work",
                         tag[0] != '\0' ? tag : "-", lists, wait_ms)) {
        hf__session_try(session, sql.bytes, NULL, 0);
    } else {
        hf__tx_reply_clear(&session->reply);
        hf_reply_error(&session->reply, HF_SQLSTATE_NO_MEMORY, 0, "out of memory for a statement");
    }
    hf__buffer_finish(&sql);
    return !session->reply.failed;
}

bool hf__permission_end(hf__session *session, const char *tag, bool proves, hf__sql_error *error)
{
    char sql[100];

    snprintf(sql, sizeof sql, "CALL holdfast_end_work('%s', %d)", tag, proves ? 2 : 0);
    if (tag[0] == '\0' || hf__session_try(session, sql, NULL, 0))
        return true;
    *error = session->reply.error;
    if (error->number != LOCK_IS_LOST && !hf__session_clean_up(session, hf_guard_statement("mysql", "clear")))
        return false;
    /* This lets no caller commit or write that ignores the error. */
    if (proves && hf__session_clean_up(session, "ROLLBACK AND NO CHAIN NO RELEASE"))
        hf__session_clean_up(session, "START TRANSACTION READ ONLY");
    return false;
}
