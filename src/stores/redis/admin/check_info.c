/* SPDX-License-Identifier: MIT */
/* Findings from INFO. Servers often allow INFO but deny CONFIG, so the check uses INFO wherever it can. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "stores/redis/admin/check_parts.h"
#include "stores/redis/protocol/reply.h"

#define ALMOST_PERCENT 90

static void report_version(hf__check *check, const char *info)
{
    char redis[32], valkey[32], mode[32];
    long major;

    hf__info_text(info, "redis_version", redis, sizeof redis);
    hf__info_text(info, "valkey_version", valkey, sizeof valkey);
    if (*hf__info_text(info, "redis_mode", mode, sizeof mode) == '\0')
        hf__info_text(info, "server_mode", mode, sizeof mode); /* Valkey */
    major = strtol(redis, NULL, 10);
    if (major < 5)
        hf__report(
            check->findings, HF_DANGER, "server",
            "Redis %s: before 5.0 a script that has called TIME may not write: no lock can be acquired; upgrade it",
            redis);
    else
        hf__report(check->findings, major < 7 ? HF_NOTABLE : HF_FINE, "server", "%s %s, up for %" PRId64 " s%s",
                   *valkey ? "Valkey" : "Redis", *valkey ? valkey : redis, hf__info_number(info, "uptime_in_seconds"),
                   major < 7 ? "; Holdfast is tested with 7.0" : "");
    if (strcmp(mode, "cluster") == 0 && !check->admin->config->cluster)
        hf__report(check->findings, HF_NOTABLE, "cluster",
                   "this is one node of a cluster: it refuses the names whose slots are on other nodes");
    if (hf__info_is(info, "loading", "1"))
        hf__report(check->findings, HF_DANGER, "loading",
                   "the server is still loading its data: until that is done no lock can be acquired or released; wait "
                   "for it");
}

/* Opening refuses a server that may evict. But the URL may accept it, and its settings may change later. */
static void report_eviction(hf__check *check, const char *info)
{
    char    policy[32];
    int64_t evicted = hf__info_number(info, "evicted_keys");

    if (hf__info_text(info, "maxmemory_policy", policy, sizeof policy)[0] == '\0')
        hf__report(check->findings, HF_NOTABLE, "eviction",
                   "the server does not report its policy; with any policy except noeviction it may evict held locks");
    else if (hf__info_may_evict(info))
        hf__report(check->findings, HF_DANGER, "eviction",
                   "%s: when memory is short, the server evicts held locks and marks (%" PRId64
                   " keys so far); set maxmemory-policy noeviction, or give locks a server of their own",
                   policy, evicted);
    else if (strcmp(policy, "noeviction") == 0)
        hf__report(check->findings, HF_FINE, "eviction", "noeviction: the server never evicts a lock");
}

static void report_memory(hf__check *check, const char *info)
{
    char    size[32], used[32];
    int64_t max = hf__info_number(info, "maxmemory"), now = hf__info_number(info, "used_memory");

    hf__info_text(info, "maxmemory_human", size, sizeof size);
    hf__info_text(info, "used_memory_human", used, sizeof used);
    if (max > 0 && now > max / 100 * ALMOST_PERCENT)
        hf__report(check->findings, HF_DANGER, "memory",
                   "%s of %s used: when it is full, no lock can be acquired; held locks are still renewed and "
                   "released; raise maxmemory",
                   used, size);
    else
        hf__report(check->findings, HF_FINE, "memory", "%s used%s%s", used, max > 0 ? " of " : ", no limit set",
                   max > 0 ? size : "");
}

static void report_everysec(hf__check *check)
{
    hf__report(check->findings, HF_FINE, "persistence",
               "append-only file, synced each second: locks survive a restart");
    hf__report(check->findings, HF_NOTABLE, "appendfsync",
               "everysec: a power failure loses the grants, fences and marks of the last second or two, so a lock can "
               "get a second holder and work can run again; set appendfsync always");
}

static void report_aof(hf__check *check, const char *fsync)
{
    if (strcmp(fsync, "always") == 0)
        hf__report(check->findings, HF_FINE, "persistence",
                   "append-only file, synced always: a reported grant survives a crash and a power failure");
    else if (strcmp(fsync, "everysec") == 0)
        report_everysec(check);
    else
        hf__report(check->findings, HF_NOTABLE, "persistence",
                   "append-only file, %s: locks survive a restart; a power failure loses the grants since the "
                   "last sync, so those locks can get a second holder; set appendfsync always%s",
                   *fsync != '\0' ? "synced by the operating system" : "but the server does not say how often it syncs",
                   *fsync != '\0' ? "" : ", and allow this user +config|get");
}

/* Without persistence, a restart loses all locks. Their holders notice only at the next renewal, and other clients
 * can acquire them in the meantime. */
static void report_persistence(hf__check *check, const char *info)
{
    int64_t saved_s = hf__info_number(info, "rdb_last_save_time"), age_s = check->now_s - saved_s;

    if (hf__info_is(info, "aof_enabled", "1")) {
        report_aof(check, check->fsync);
    } else if (check->saves == HF__SAVES_NEVER) {
        hf__report(check->findings, HF_DANGER, "persistence",
                   "none: any restart, even a planned one, loses every lock; other clients can acquire them, and "
                   "the holders notice only at their next renewal; set appendonly yes");
    } else {
        hf__report(
            check->findings, HF_NOTABLE, "persistence",
            "snapshots only%s, the last %" PRId64
            " s ago: a crash loses the locks acquired since then, so they can get a second holder; set appendonly yes",
            check->saves == HF__SAVES_UNKNOWN ? " (or none at all; CONFIG is denied)" : "", age_s);
    }
    if (hf__info_is(info, "aof_enabled", "1") && !hf__info_is(info, "aof_last_write_status", "ok"))
        hf__report(check->findings, HF_DANGER, "last write",
                   "the append-only file could not be written: the server refuses all writes, releases too; free or "
                   "repair its disk");
    if (hf__info_is(info, "rdb_last_bgsave_status", "err"))
        hf__report(check->findings, HF_NOTABLE, "last snapshot",
                   "failed: with stop-writes-on-bgsave-error the server refuses all writes, releases too");
}

/* Replicas confirm no renewal, so a master that is cut off must refuse writes. INFO has this field if it does. */
static void report_min_replicas(hf__check *check, const char *info)
{
    if (!hf__info_is(info, "min_slaves_good_slaves", ""))
        hf__report(check->findings, HF_FINE, "min-replicas", "a master that is cut off refuses writes");
    else
        hf__report(check->findings, HF_NOTABLE, "min-replicas",
                   "a master that is cut off goes on renewing locks, while another server may have taken over; set "
                   "min-replicas-to-write to 1 or more, with a small min-replicas-max-lag above 0");
}

static bool is_wait_refused(const hf__check *check)
{
    int         status;
    redisReply *reply = hf__admin_command(check->admin, HF__WORDS("WAIT", "0", "1"), &status);
    bool        refused = reply != NULL && reply->type == REDIS_REPLY_ERROR;

    freeReplyObject(reply);
    return refused;
}

static void report_missing_replicas(hf__check *check, const hf__census *census, int awaited)
{
    hf__report(check->findings, HF_NOTABLE, "replication",
               "%d of %d replicas confirm a grant: one of the others may take over, and grant the lock again; %s",
               awaited, census->connected,
               check->admin->config->replicas == HF__REPLICAS_REPORTED ? "they are behind or still synchronising"
                                                                       : "remove replicas= from the URL");
}

static void report_replicas(hf__check *check, const hf__census *census)
{
    int required = check->admin->config->replicas;
    int awaited = required == HF__REPLICAS_REPORTED ? hf__census_awaited(census) : required;

    if (awaited > census->online) {
        hf__report(check->findings, HF_DANGER, "replicas=",
                   "%d must confirm a grant, and %d can: no lock can be acquired; start the missing replicas", required,
                   census->online);
    } else if (awaited > 0 && is_wait_refused(check)) {
        hf__report(check->findings, HF_DANGER, "replication",
                   "the server refuses WAIT, so no replica can confirm a grant: no lock can be acquired; add +wait");
    } else if (awaited > 0 && census->keeping_up == 0 && census->offset > 0) {
        hf__report(check->findings, HF_NOTABLE, "replication",
                   "no replica has acknowledged a write yet: until one does, no lock can be acquired; wait until it "
                   "has loaded its copy, or stop the tool that copies the data");
    } else if (awaited < census->connected) {
        report_missing_replicas(check, census, awaited);
    } else if (awaited > 0) {
        check->confirming = awaited;
        hf__report(check->findings, HF_FINE, "replication",
                   "%d replica%s, and each that keeps up must confirm a grant before it is reported", awaited,
                   awaited == 1 ? "" : "s");
    } else {
        hf__report(check->findings, HF_FINE, "replication", "none: while this server is down, no lock can be acquired");
    }
}

/* Such a tool counts as a replica, also for min-replicas-to-write. */
static void report_tools(hf__check *check, const char *info)
{
    if (strstr(info, ",port=0,") != NULL)
        hf__report(
            check->findings, HF_NOTABLE, "replication",
            "a replica announces no port, so it may be a tool that copies the data: its confirmation protects no "
            "grant in a failover; let it copy from a replica");
}

static void report_replication(hf__check *check, const char *info)
{
    hf__census census = hf__census_of_info(info, 0);
    char       master[128];

    if (census.is_replica) {
        hf__report(check->findings, HF_DANGER, "replication",
                   "this is a replica of %s (link %s): it grants nothing; give the URL of its master",
                   hf__info_text(info, "master_host", master, 64),
                   hf__info_text(info, "master_link_status", master + 64, 64));
        return;
    }
    if (census.is_known)
        report_replicas(check, &census);
    else
        hf__report(check->findings, HF_NOTABLE, "replication", "the server does not say whether it has replicas");
    report_tools(check, info);
    if (census.connected > 0)
        report_min_replicas(check, info);
}

static void report_clients(hf__check *check, const char *info)
{
    int64_t now = hf__info_number(info, "connected_clients"), max = hf__info_number(info, "maxclients");
    int64_t rejected = hf__info_number(info, "rejected_connections");
    bool    almost = max > 0 && now >= max * ALMOST_PERCENT / 100;

    if (max == 0)
        hf__report(check->findings, HF_FINE, "clients", "%" PRId64 " connected", now);
    else
        hf__report(check->findings, almost ? HF_DANGER : HF_FINE, "clients", "%" PRId64 " connected of %" PRId64 "%s",
                   now, max,
                   almost ? ": at the limit new connections are refused, and holders that have to reconnect lose "
                            "their locks; raise maxclients"
                          : "");
    if (rejected > 0)
        hf__report(check->findings, HF_NOTABLE, "refused clients",
                   "%" PRId64 " connections were refused since the server started, because maxclients was reached",
                   rejected);
}

void hf__check_info(hf__check *check, const char *info)
{
    report_version(check, info);
    report_eviction(check, info);
    report_memory(check, info);
    report_persistence(check, info);
    report_replication(check, info);
    report_clients(check, info);
}
