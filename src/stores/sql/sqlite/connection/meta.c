/* SPDX-License-Identifier: MIT */
/* Schema, boot and tickets. See meta.h. */
#include "stores/sql/sqlite/connection/meta.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/sql/sqlite/connection/dialect.h"
#include "stores/sql/sqlite/connection/query.h"
#include "stores/sql/sqlite/connection/reserve.h"
#include "stores/sql/sqlite/files/fifo.h"

#define CEILING_AHEAD_US (60 * HF_US_PER_S)
#define CLOCK_STEP_US (2 * HF_US_PER_S) /* tolerates leap seconds; no machine reboots this fast */
#define SANE_US (INT64_C(1) << 60)      /* some 36,000 years: sums of two stay within 64 bits */

static int read_boot(hf__meta *meta, hf_error *err)
{
    int sys = hf__os_boot_id(meta->boot);

    if (sys != 0)
        return hf__fail_sys(err, HF_EREFUSED, sys, "cannot tell one boot from another without %s",
                            hf__os_boot_id_source);
    return HF_OK;
}

/* In a time namespace, a process reads a different clock and would misjudge other clients' leases. */
static int check_time_namespace(hf_error *err)
{
    long long seconds;

    if (!hf__os_clock_is_shifted(&seconds))
        return HF_OK;
    return hf__fail(err, HF_EREFUSED,
                    "this process is in a time namespace %lld s away from the machine's clock, so that it cannot share "
                    "leases with others; start it without one",
                    seconds);
}

static int query_number(hf__conn *conn, const char *sql, int64_t *number, hf_error *err)
{
    char text[32];
    int  status = hf__conn_query(conn, sql, text, sizeof text, err);

    *number = strtoll(text, NULL, 10);
    return status;
}

static int read_state(hf__conn *conn, char *boot, size_t size, int64_t *version, hf_error *err)
{
    hf__meta *meta = &conn->meta;
    int       status = query_number(conn, "SELECT value FROM holdfast_meta WHERE key = 'schema'", version, err);

    if (status == HF_OK)
        status = hf__conn_query(conn, "SELECT value FROM holdfast_meta WHERE key = 'boot'", boot, size, err);
    if (status == HF_OK)
        status = query_number(conn, "SELECT value FROM holdfast_meta WHERE key = 'base_us'", &meta->base_us, err);
    if (status == HF_OK)
        status = query_number(conn, "SELECT value FROM holdfast_meta WHERE key = 'ceiling'", &meta->ceiling, err);
    return status;
}

static int write_tickets(hf__conn *conn, hf_error *err)
{
    hf__meta *meta = &conn->meta;
    char      sql[240];

    snprintf(sql, sizeof sql,
             "INSERT INTO holdfast_meta (key, value) VALUES ('base_us', %lld), ('ceiling', %lld)"
             " ON CONFLICT (key) DO UPDATE SET value = excluded.value",
             (long long)meta->base_us, (long long)meta->ceiling);
    return hf__conn_exec(conn, sql, err);
}

/* A reboot has ended all clients, so their claims are deleted. The leases of detached claims move to this boot's
 * clock, by the wall time between the two boots. Whatever the wall clock says, the earlier boot lasted until its
 * newest ticket. */
static int begin_boot(hf__conn *conn, hf_error *err)
{
    long long began_us = hf__wall_us() - hf__now_us();
    long long lasted_us = conn->meta.ceiling - CEILING_AHEAD_US - conn->meta.base_us;
    char      sql[512];

    snprintf(sql, sizeof sql,
             "DELETE FROM holdfast_claim WHERE client <> " HF__SQLITE_DETACHED ";"
             "UPDATE holdfast_claim SET (expires_us, life_device) = (SELECT expires_us - shift, life_device + shift"
             " FROM (SELECT max(%lld - life_device, %lld, 0) AS shift));"
             "INSERT INTO holdfast_meta (key, value) VALUES ('schema', %d), ('boot', '%.36s')"
             " ON CONFLICT (key) DO UPDATE SET value = excluded.value",
             began_us, lasted_us, HF__SQLITE_SCHEMA_VERSION, conn->meta.boot);
    return hf__conn_exec(conn, sql, err);
}

/*
 * Whether the clocks show a reboot since the file was last used. There are two signs:
 * - The lease clock is behind the newest ticket.
 * - In wall time, this boot began after both the newest ticket and the base.
 *
 * The base is the wall time at which a boot began, or later if tickets had to stay above older ones. If this boot
 * seems to begin between the base and the newest ticket, only the wall clock was set.
 */
static bool has_rebooted(const hf__meta *meta)
{
    int64_t now_us = hf__now_us(), began_us = hf__wall_us() - now_us;
    int64_t newest = meta->ceiling - CEILING_AHEAD_US; /* or up to a minute later */

    return now_us + meta->base_us < newest || (began_us > newest && began_us > meta->base_us + CLOCK_STEP_US);
}

/* Sets the base so that new tickets are above all earlier ones. */
static int set_base(hf__conn *conn, hf_error *err)
{
    hf__meta *meta = &conn->meta;
    int64_t   first = hf__wall_us();

    if (first <= meta->ceiling)
        first = meta->ceiling + 1;
    meta->base_us = first - hf__now_us();
    meta->ceiling = first;
    return write_tickets(conn, err);
}

/*
 * Handles a file with a different boot id. A live client proves that this is the same boot, and the base stays.
 * Otherwise the clocks decide. Without a reboot the claims stay valid. The stored boot id stays too, because older
 * clients outside this container rely on it alone.
 */
static int handle_other_boot_id(hf__conn *conn, hf_error *err)
{
    bool in_use;
    int  status = hf__fifos_any_alive(conn->path, &in_use, err);

    if (status != HF_OK || in_use)
        return status;
    if (has_rebooted(&conn->meta))
        status = begin_boot(conn, err);
    return status == HF_OK ? set_base(conn, err) : status;
}

static int check_state(hf__conn *conn, hf_error *err)
{
    char    boot[HF__BOOT_ID_SIZE];
    int64_t version;
    int     status = read_state(conn, boot, sizeof boot, &version, err);

    if (status != HF_OK)
        return status;
    if (llabs(conn->meta.base_us) > SANE_US || llabs(conn->meta.ceiling) > SANE_US)
        return hf__fail(err, HF_EREFUSED, "the lock database %s has invalid metadata; move it away", conn->path->text);
    if (version != 0 && version != HF__SQLITE_SCHEMA_VERSION)
        return hf__fail(err, HF_EREFUSED,
                        "the lock database %s has layout %lld, this library knows %d; all users of it need the same "
                        "version",
                        conn->path->text, (long long)version, HF__SQLITE_SCHEMA_VERSION);
    if (version == 0) {
        status = begin_boot(conn, err);
        return status == HF_OK ? set_base(conn, err) : status;
    }
    return strcmp(boot, conn->meta.boot) == 0 ? HF_OK : handle_other_boot_id(conn, err);
}

/* Most opens find everything in place, and then write nothing. */
static int init_state(hf__conn *conn, hf_error *err)
{
    int64_t tables;
    int     status;

    status = query_number(
        conn, "SELECT count(*) FROM sqlite_schema WHERE name IN ('holdfast_meta', 'holdfast_claim', 'holdfast_mark')",
        &tables, err);
    if (status == HF_OK)
        status = hf__conn_exec(conn, "BEGIN IMMEDIATE", err);
    if (status != HF_OK)
        return status;
    if (tables != 3)
        status = hf__conn_exec(conn, hf__sqlite_schema, err);
    if (status == HF_OK)
        status = check_state(conn, err);
    if (status == HF_OK)
        status = hf__reserve_open(conn, err);
    if (status == HF_OK)
        status = hf__conn_exec(conn, "COMMIT", err);
    if (status != HF_OK && !sqlite3_get_autocommit(conn->db))
        (void)hf__conn_exec(conn, "ROLLBACK", NULL); /* the caller closes the connection */
    return status;
}

static int init_state_within_reserve(hf__conn *conn, hf_error *err)
{
    hf_error failure = {.status = HF_OK};
    int      status, tries = 0;

    do {
        status = init_state(conn, &failure);
    } while (status != HF_OK && hf__reserve_recover(conn, &failure, &tries));
    if (status == HF_OK)
        hf__reserve_allocate(conn);
    else if (err != NULL)
        *err = failure;
    return status;
}

int hf__meta_open(hf__conn *conn, hf_error *err)
{
    hf__meta *meta = &conn->meta;
    int       status = read_boot(meta, err);

    if (status == HF_OK)
        status = check_time_namespace(err);
    if (status == HF_OK)
        status = init_state_within_reserve(conn, err);
    if (status != HF_OK)
        return status;
    if (sqlite3_prepare_v3(conn->db,
                           "SELECT value, (SELECT value FROM holdfast_meta WHERE key = 'ceiling')"
                           " FROM holdfast_meta WHERE key = 'base_us'",
                           -1, SQLITE_PREPARE_PERSISTENT, &meta->read_tickets, NULL) != SQLITE_OK ||
        sqlite3_prepare_v3(conn->db, "UPDATE holdfast_meta SET value = ?1 WHERE key = 'ceiling'", -1,
                           SQLITE_PREPARE_PERSISTENT, &meta->write_ceiling, NULL) != SQLITE_OK)
        return hf__conn_fail(conn, sqlite3_extended_errcode(conn->db), err);
    return HF_OK;
}

void hf__meta_close(hf__meta *meta)
{
    sqlite3_finalize(meta->read_tickets);
    sqlite3_finalize(meta->write_ceiling);
}

static int read_tickets(hf__conn *conn, hf_error *err)
{
    hf__meta *meta = &conn->meta;
    int       result = sqlite3_step(meta->read_tickets);
    bool      there = result == SQLITE_ROW && sqlite3_column_type(meta->read_tickets, 1) != SQLITE_NULL;

    if (there) {
        meta->base_us = sqlite3_column_int64(meta->read_tickets, 0);
        meta->ceiling = sqlite3_column_int64(meta->read_tickets, 1);
    }
    sqlite3_reset(meta->read_tickets);
    if (result != SQLITE_ROW && result != SQLITE_DONE)
        return hf__conn_fail(conn, sqlite3_extended_errcode(conn->db), err);
    if (!there || llabs(meta->base_us) > SANE_US || llabs(meta->ceiling) > SANE_US)
        return hf__fail(err, HF_EREFUSED, "the lock database %s has missing or invalid metadata; move it away",
                        conn->path->text);
    return HF_OK;
}

/* The ceiling is at most a minute above the newest ticket. A higher one means that another client's clock is ahead. */
static int keep_below_ceiling(hf__conn *conn, int64_t ticket, hf_error *err)
{
    hf__meta *meta = &conn->meta;
    int       result;

    if (meta->ceiling > ticket + CEILING_AHEAD_US)
        return hf__fail(
            err, HF_EREFUSED,
            "the lock database %s is used with another clock, %lld s ahead of this process's; is a client in "
            "a time namespace?",
            conn->path->text, (long long)((meta->ceiling - ticket) / HF_US_PER_S));
    if (ticket <= meta->ceiling)
        return HF_OK;
    sqlite3_bind_int64(meta->write_ceiling, 1, ticket + CEILING_AHEAD_US);
    result = sqlite3_step(meta->write_ceiling);
    sqlite3_reset(meta->write_ceiling);
    return result == SQLITE_DONE ? HF_OK : hf__conn_fail(conn, sqlite3_extended_errcode(conn->db), err);
}

int hf__meta_ticket(hf__conn *conn, int64_t above, int64_t *ticket, hf_error *err)
{
    int status = read_tickets(conn, err);

    if (status != HF_OK)
        return status;
    if (above > SANE_US)
        return hf__fail(err, HF_EREFUSED, "the lock database %s has a claim with an invalid ticket", conn->path->text);
    *ticket = hf__now_us() + conn->meta.base_us;
    if (*ticket <= above)
        *ticket = above + 1;
    return keep_below_ceiling(conn, *ticket, err);
}
