/* SPDX-License-Identifier: MIT */
/*
 * The check operation: round trip time, clock, INFO and CONFIG, permissions, notifications and transport security. A
 * denied command becomes a finding, because others may still be allowed. The check fails only if the server does not
 * reply.
 */
#include <stdio.h>
#include <string.h>

#include "base/time/clock.h"
#include "stores/redis/admin/check_parts.h"
#include "stores/redis/protocol/reply.h"

#define TRIPS 7
#define CLOCK_RISK                                                                                                     \
    "Holdfast's leases follow the server's alone, but Redisson's fair locks and permits mix clocks, and a clock that " \
    "is set ends leases too early or too late; keep NTP running"

/* Parses a TIME reply. Returns false if it is invalid. */
static bool read_time(const redisReply *reply, int64_t *server_us)
{
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2)
        return false;
    *server_us = hf__reply_number(reply->element[0], 0) * HF_US_PER_S + hf__reply_number(reply->element[1], 0);
    return *server_us > 0;
}

/* A server that denies TIME gets a finding about that instead. */
static int report_times(hf__check *check)
{
    hf__clock_probes probes = {.count = 0};
    int              status = HF_OK;

    while (probes.count < TRIPS) {
        int64_t     server_us, sent_us = hf__now_us();
        redisReply *reply = hf__admin_command(check->admin, HF__WORDS("TIME"), &status);
        bool        known = reply != NULL && read_time(reply, &server_us);
        if (reply != NULL && !known)
            hf__admin_report_refusal(check->admin, check->findings, HF_DANGER, "server", reply);
        freeReplyObject(reply);
        if (!known)
            return status;
        hf__clock_probes_add(&probes, sent_us, server_us);
        check->now_s = server_us / HF_US_PER_S;
    }
    hf__report_round_trip(check->findings, &probes);
    hf__report_clock(check->findings, &probes, CLOCK_RISK);
    return HF_OK;
}

/* Copies the value of a setting. Returns false if it is unavailable. */
static bool config_get(hf__check *check, const char *setting, char *text, size_t size)
{
    int         status;
    redisReply *reply = hf__admin_command(check->admin, HF__WORDS("CONFIG", "GET", setting), &status);
    bool        known = reply != NULL && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2 &&
                        reply->element[1]->type == REDIS_REPLY_STRING;

    if (known)
        snprintf(text, size, "%s", reply->element[1]->str);
    freeReplyObject(reply);
    return known;
}

static void report_no_info(hf__check *check, const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, "NOPERM", 6) == 0)
        hf__report(check->findings, HF_NOTABLE, "INFO",
                   "this user may not run INFO, so eviction, persistence and the number of replicas are not "
                   "checked; add +info");
    else
        hf__admin_report_refusal(check->admin, check->findings, HF_NOTABLE, "INFO", reply);
}

/* Without this sync, even `appendfsync always` loses writes. */
static void report_sync_in_rewrite(hf__check *check, const char *info)
{
    char skips[8];

    if (hf__info_number(info, "aof_enabled") == 1 &&
        config_get(check, "no-appendfsync-on-rewrite", skips, sizeof skips) && strcmp(skips, "yes") == 0)
        hf__report(check->findings, HF_NOTABLE, "rewrites",
                   "nothing is synced during a rewrite or a snapshot, so a power failure then loses grants and marks; "
                   "set no-appendfsync-on-rewrite no");
}

static void report_writers(hf__check *check, const char *info)
{
    hf__server_info server;

    hf__multiplexer_server_info(check->admin->node->mux, &server);
    if (server.several_masters)
        hf__report(check->findings, HF_DANGER, "writers",
                   "several servers take writes and merge them later, so each may grant the same lock; use a database "
                   "with one master");
    else if (!hf__info_is(info, "upstash_version", ""))
        hf__report(check->findings, HF_NOTABLE, "writers",
                   "during a network partition, several servers of Upstash may take writes, and so grant the same "
                   "lock; see docs/stores/managed.md");
}

/* A command that was only ever refused has "calls=0". */
static bool was_called(const char *stats, const char *field)
{
    char text[32];

    return hf__info_text(stats, field, text, sizeof text)[0] != '\0' &&
           strncmp(text, "calls=0,", strlen("calls=0,")) != 0;
}

/* An application's cache may share the server. The counts do not say which database was flushed. */
static void report_flushes(hf__check *check)
{
    int         status;
    redisReply *reply = hf__admin_command(check->admin, HF__WORDS("INFO", "commandstats"), &status);

    if (reply != NULL && reply->type == REDIS_REPLY_STRING &&
        (was_called(reply->str, "cmdstat_flushdb") || was_called(reply->str, "cmdstat_flushall")))
        hf__report(check->findings, HF_NOTABLE, "flushes",
                   "this server has been flushed, as a cache is, and a flush of this database deletes all locks and "
                   "marks; give the locks their own server, or send CONFIG RESETSTAT if it cannot happen again");
    freeReplyObject(reply);
}

static int report_info(hf__check *check)
{
    char        save[256];
    int         status;
    redisReply *reply = hf__admin_command(check->admin, HF__WORDS("INFO"), &status);

    if (reply == NULL)
        return status;
    if (reply->type != REDIS_REPLY_STRING) {
        report_no_info(check, reply);
        freeReplyObject(reply);
        return HF_OK;
    }
    config_get(check, "appendfsync", check->fsync, sizeof check->fsync);
    if (config_get(check, "save", save, sizeof save))
        check->saves = save[0] == '\0' ? HF__SAVES_NEVER : HF__SAVES_SOMETIMES;
    hf__check_info(check, reply->str);
    report_sync_in_rewrite(check, reply->str);
    report_writers(check, reply->str);
    freeReplyObject(reply);
    report_flushes(check);
    return HF_OK;
}

static void report_notifications(hf__check *check)
{
    char reason[200];

    if (check->admin->config->notifications && check->publish_error[0] != '\0')
        hf__report(check->findings, HF_NOTABLE, "news",
                   "scripts may not use PUBLISH: waiters poll, and get the lock up to a second later (%s)",
                   check->publish_error);
    else if (check->admin->config->notifications &&
             !hf__listener_unavailable_reason(check->admin->node->listener, reason, sizeof reason))
        hf__report(check->findings, HF_FINE, "news", "waiters are notified when a lock is released, and do not poll");
    else if (!check->admin->config->notifications)
        hf__report(check->findings, HF_NOTABLE, "news",
                   "news=no: waiters poll, a few times a second each, and get the lock later than they could");
    else
        hf__report(check->findings, HF_NOTABLE, "news", "waiters poll, and get the lock later than they could: %s",
                   reason);
}

static void report_unused_options(hf__check *check)
{
    const hf__redis_config *config = check->admin->config;

    if (config->fence_plain_counter && config->fence_keep_ms != HF__FENCE_KEEP_MS)
        hf__report(check->findings, HF_NOTABLE, "options",
                   "fence-keep has no effect: fence=redisson keeps fences forever");
    if (config->layout == HF__LAYOUT_PLAIN && config->fair_wait_ms != HF__FAIR_WAIT_MS)
        hf__report(check->findings, HF_NOTABLE, "options", "fair-wait has no effect: layout=plain has no fair locks");
}

/* Any client with access to the server can take and break locks. */
static void report_access(hf__check *check)
{
    const hf__redis_config *config = check->admin->config;
    char                    address[300];

    hf__multiplexer_address(check->admin->node->mux, address, sizeof address);
    if (config->path != NULL || config->login.password != NULL)
        hf__report(check->findings, HF_FINE, "access", "%.200s, %s", address,
                   config->login.password != NULL ? "with a password" : "through a Unix socket");
    else
        hf__report(check->findings, HF_NOTABLE, "access",
                   "%.150s, without a password: any client that can reach the server can take and break every lock",
                   address);
    if (config->tls.on)
        hf__report(check->findings, HF_FINE, "transport", "TLS%s",
                   config->tls.verify > HF__VERIFY_FULL ? "" : ", with the server's name verified");
    else if (config->path == NULL && strncmp(address, "127.", 4) != 0 && strncmp(address, "[::1]", 5) != 0 &&
             strncmp(address, "localhost", 9) != 0)
        hf__report(check->findings, HF_NOTABLE, "transport",
                   "no TLS: an attacker on the network path can read lock names and the password, and can take "
                   "and break locks");
}

int hf__redis_check(const hf__admin *admin, hf__findings *findings)
{
    hf__check check = {.admin = admin, .findings = findings};
    int       status = report_times(&check);

    if (status == HF_OK && !findings->stopped)
        status = report_info(&check);
    if (status == HF_OK && !findings->stopped)
        status = hf__check_permissions(&check);
    if (status == HF_OK) {
        if (admin->sentinel != NULL)
            hf__check_sentinels(&check);
        report_notifications(&check);
        report_unused_options(&check);
        report_access(&check);
    }
    return status;
}
