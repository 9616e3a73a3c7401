/* SPDX-License-Identifier: MIT */
/* See connect.h. */
#include "stores/sql/postgres/connect.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/sql/postgres/errors.h"
#include "stores/sql/postgres/gated.h"
#include "stores/sql/postgres/pooled.h"
#include "stores/sql/server/driver/failover.h"

/* ---- The session ------------------------------------------------------------------------------------------------- */

static bool on_number_row(void *arg, const hf__sql_value *columns, int count)
{
    *(int64_t *)arg = count > 0 ? columns[0].number : 0;
    return true;
}

int64_t hf__pg_session(hf__pg_conn *conn, int64_t deadline_us, hf_error *err)
{
    static const char sql[] = "SELECT pg_backend_pid()";
    int64_t           pid = 0;
    hf__reply         reply = {.row = on_number_row, .arg = &pid};

    return hf__pg_exchange(conn, sql, sizeof sql - 1, deadline_us, &reply, err) == HF_OK ? pid : 0;
}

void hf__pg_read_only_query(const void *arg, char sql[HF__READ_ONLY_SQL_SIZE])
{
    const hf__pg_conn *conn = arg;
    char               frozen[HF__PG_FREEZE_SQL_SIZE];

    hf__pg_freeze_query(frozen, &conn->sight, conn->pooled);
    snprintf(sql, HF__READ_ONLY_SQL_SIZE, "SELECT (pg_is_in_recovery() OR (%s))::int", frozen);
}

static bool on_session_row(void *arg, const hf__sql_value *columns, int count)
{
    hf__pg_conn *conn = arg;

    if (count == 2) {
        conn->pooled = columns[0].number != PQbackendPID(conn->pg);
        conn->standby = columns[1].number != 0;
    }
    return true;
}

/* Takes one round trip. A pooler announces another process id than that of the real backend, and its sessions get no
 * settings. */
static int start_session(hf__pg_conn *conn, int64_t deadline_us, hf_error *err)
{
    char     *settings = hf__pg_session_settings(conn->target->search_path), *sql;
    hf__reply reply = {.row = on_session_row, .arg = conn};
    int       len = -1, status;

    if (settings != NULL)
        len = asprintf(&sql, "SELECT pg_backend_pid(),pg_is_in_recovery()::int;%s WHERE pg_backend_pid()=%d", settings,
                       PQbackendPID(conn->pg));
    free(settings);
    if (len < 0)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection");
    status = hf__pg_exchange(conn, sql, (size_t)len, deadline_us, &reply, err);
    free(sql);
    return status == HF_EREFUSED && reply.count < 2 ? HF_EUNREACHABLE : status; /* a pooler may have no server yet */
}

/* ---- The connection ---------------------------------------------------------------------------------------------- */

/* libpq ignores its TLS options on a Unix socket. */
static int check_tls(const hf__pg_conn *conn, hf_error *err)
{
    if (!conn->target->tls || PQsslInUse(conn->pg) || PQgssEncInUse(conn->pg))
        return HF_OK;
    return hf__fail(err, HF_EREFUSED,
                    "the lock database %s: a Unix socket has no TLS; name a host, or remove the URL's TLS options",
                    conn->target->url);
}

static int connect_by(hf__pg_conn *conn, hf__patience patience, hf_error *err)
{
    PostgresPollingStatusType step = PGRES_POLLING_WRITING;

    while (step != PGRES_POLLING_OK) {
        if (step == PGRES_POLLING_FAILED)
            return hf__pg_not_connected(conn, err);
        if (hf__pg_wait(conn, step == PGRES_POLLING_READING ? POLLIN : POLLOUT, patience.deadline_us) == 0)
            return hf__pg_timed_out(conn, NULL, err);
        if (step == PGRES_POLLING_READING)
            hf__patience_note_reply(&patience);
        int status = hf__pg_connect_poll(&conn->pg, &step, &patience, conn->target->url, err);
        if (status != HF_OK)
            return status;
    }
    return check_tls(conn, err);
}

void hf__pg_close(void *arg)
{
    hf__pg_conn *conn = arg;

    hf__pg_finish(conn->pg);
    free(conn->scratch);
    conn->pg = NULL;
    conn->scratch = NULL;
    conn->scratch_size = 0;
    conn->short_batches = 0;
    conn->prepared = conn->binds = conn->pooled = conn->standby = conn->failed = false;
}

static void ignore_notice(void *arg, const PGresult *result)
{
    (void)arg;
    (void)result;
}

/* Appends one host to the target's keywords. libpq uses the last value of a repeated keyword. */
static int start(hf__pg_conn *conn, int host, const char *address, const hf__patience *patience, hf_error *err)
{
    const hf__pg_target *t = conn->target;
    const char          *keywords[HF__PG_KEYWORDS_MAX + 4], *values[HF__PG_KEYWORDS_MAX + 4];
    char                *password = t->login.file != NULL ? hf__login_password(&t->login) : NULL;
    int                  count = t->count;

    if (t->login.file != NULL && password == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a connection");
    memcpy(keywords, t->keywords, sizeof *keywords * (size_t)count);
    memcpy(values, t->values, sizeof *values * (size_t)count);
    keywords[count] = "host";
    values[count++] = t->hosts[host].name;
    keywords[count] = "hostaddr";
    values[count++] = address != NULL ? address : t->addresses[host];
    keywords[count] = "port";
    values[count++] = t->ports[host];
    keywords[count] = "password";
    values[count++] = password; /* libpq skips a NULL */
    keywords[count] = NULL;
    values[count] = NULL;
    int status = hf__pg_connect_start(&conn->pg, keywords, values, patience, t->url, err);
    hf__password_wipe(password);
    return status;
}

static int connect_to(void *arg, void *target, int host, const char *address, hf__patience *patience, hf_error *err)
{
    hf__pg_conn *conn = arg;
    hf__patience of_login = *patience;
    int          status;

    conn->target = target;
    conn->stop_fd = patience->stop_fd;
    hf__patience_limit(&of_login, conn->target->connect_timeout_ms);
    if ((status = start(conn, host, address, &of_login, err)) != HF_OK)
        return status;
    PQsetNoticeReceiver(conn->pg, ignore_notice, NULL);
    PQsetErrorVerbosity(conn->pg, PQERRORS_VERBOSE); /* puts the SQLSTATE into login errors */
    status = PQstatus(conn->pg) != CONNECTION_BAD ? connect_by(conn, of_login, err) : hf__pg_not_connected(conn, err);
    PQsetErrorVerbosity(conn->pg, PQERRORS_DEFAULT);
    if (status == HF_OK && PQsetnonblocking(conn->pg, 1) != 0)
        status = hf__pg_lost(conn, NULL, err);
    hf__patience_note_reply(patience);
    if (status == HF_OK)
        status = start_session(conn, patience->deadline_us, err);
    if (status != HF_OK)
        hf__pg_close(conn);
    return status;
}

int hf__pg_connect(void *conn, void *target, const hf__patience *patience, hf_error *err)
{
    hf__pg_target     *t = target;
    const hf__failover failover = {t->hosts, t->host_count, &t->last, sizeof(hf__pg_conn), connect_to, hf__pg_close, t};
    int                status = hf__failover_connect(&failover, conn, patience, err);

    ((hf__pg_conn *)conn)->stop_fd = patience->stop_fd;
    return status;
}
