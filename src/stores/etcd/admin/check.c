/* SPDX-License-Identifier: MIT */
/* The findings of `holdfast doctor`. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/name.h"
#include "base/time/clock.h"
#include "stores/etcd/admin/admin.h"
#include "stores/etcd/admin/scan.h"
#include "stores/etcd/admin/version.h"
#include "stores/etcd/net/http.h"
#include "stores/etcd/session/session.h"
#include "stores/shared/findings.h"

#define DEFAULT_QUOTA (INT64_C(2) << 30)
#define TINY_DATABASE (1 << 19)
#define LONG_HISTORY 100000 /* revisions */
#define OTHER_KEYS_SHOWN 3
#define HOST_REPLIES 6 /* the greeting, the login, and the calls of check_host() */

enum { RESPONSE_HEADER = 1, HEADER_CLUSTER = 1 };
enum { LIST_MEMBERS = 2, MEMBER_ID = 1, MEMBER_IS_LEARNER = 5 };
enum { STATUS_VERSION = 2, STATUS_DB_SIZE = 3, STATUS_ERRORS = 8, STATUS_QUOTA = 12 };

typedef struct check {
    hf__etcd_op           *op;
    hf__findings           findings;
    const hf__etcd_config *config;
    size_t                 voters, other_keys;
    int64_t                cluster; /* the id of the first host that has answered */
    bool                   has_proxy;
} check;

static int check_members(check *c)
{
    hf__etcd_call *call = &c->op->call;
    hf__bytes      member;
    int            status = hf__etcd_channel_call(&c->op->etcd->channel, HF__ETCD_METHOD("Cluster/MemberList"), call);

    if (status == HF_EUNREACHABLE)
        return status;
    while (hf__pb_next(&call->reply, LIST_MEMBERS, &member))
        c->voters += hf__pb_int(member, MEMBER_IS_LEARNER) == 0;
    if (status != HF_OK)
        hf__report(&c->findings, HF_NOTABLE, "members", "the members are unknown: %s", call->err->text);
    else if (c->voters < 3)
        hf__report(&c->findings, HF_NOTABLE, "members",
                   "the cluster has %s: no lock is granted or renewed while a member is down",
                   c->voters == 1 ? "one member" : "two members");
    else if (c->config->host_count < c->voters)
        hf__report(&c->findings, HF_NOTABLE, "members",
                   "the URL names %zu of %zu members, and the client uses no others", c->config->host_count, c->voters);
    else
        hf__report(&c->findings, HF_FINE, "members", "%zu members; locks survive the loss of %zu", c->voters,
                   (c->voters - 1) / 2);
    return HF_OK;
}

static void check_session(check *c)
{
    hf__etcd_session session;

    if (hf__etcd_session_ensure(c->op, &session) != HF_OK)
        hf__report(&c->findings, HF_DANGER, "session", "this client cannot lock; mend this cause: %s",
                   c->op->call.err->text);
    else
        hf__report(&c->findings, HF_FINE, "session",
                   "a dead holder's locks are free after %" PRId64 " s; an election restarts that time",
                   session.lease.ttl_ms / 1000);
    if (c->voters != 1)
        hf__report(
            &c->findings, HF_NOTABLE, "pauses",
            "a leader that is paused for over two thirds of the session may revoke live leases when it continues, "
            "which admits a second holder; check fences");
    hf__report(&c->findings, HF_FINE, "names", "the mutex NAME is the same lock as \"etcdctl lock %sNAME\"",
               c->config->folder);
    if (!c->config->tls.on)
        hf__report(&c->findings, HF_NOTABLE, "tls",
                   "requests%s travel unencrypted; use etcds:// on an untrusted network",
                   c->config->login.user != NULL ? " and the password" : "");
}

static void report_version(check *c, const char *host, hf__bytes status)
{
    char version[24];

    hf__bytes_copy(version, sizeof version, hf__pb_bytes(status, STATUS_VERSION));
    hf__etcd_report_version(&c->findings, host, version, c->voters != 1);
}

static void report_space(check *c, const char *host, int64_t size, int64_t reported)
{
    int64_t quota = reported > 0 ? reported : DEFAULT_QUOTA;
    int severity = size <= quota / 5 * 4 ? HF_FINE : size <= quota / 20 * 19 || reported <= 0 ? HF_NOTABLE : HF_DANGER;

    hf__report(&c->findings, severity, "space",
               "%s uses %" PRId64 " MiB; %s quota is %" PRId64 " MiB, and a full database grants no locks%s", host,
               size >> 20, reported > 0 ? "its" : "the default", quota >> 20,
               severity == HF_FINE ? "" : "; compact and defragment, keep fewer marks, or raise --quota-backend-bytes");
}

static int64_t http_deadline_us(hf__etcd_channel *channel)
{
    return hf__after_ms(hf__now_us(),
                        channel->timeout_ms / 2 + hf__etcd_channel_round_trips_ms(channel, HF__ETCD_HTTP_TRIPS));
}

/* Servers before 3.6 report their quota only among their metrics, which are too long to read for a tiny database. */
static void check_space(check *c, const char *host, hf__etcd_channel *channel, const hf__etcd_call *call)
{
    int64_t size = hf__pb_int(call->reply, STATUS_DB_SIZE), quota = hf__pb_int(call->reply, STATUS_QUOTA);

    if (quota <= 0 && size > TINY_DATABASE)
        quota = hf__etcd_quota(channel, http_deadline_us(channel));
    report_space(c, host, size, quota);
}

static void report_alarms(check *c, const char *host, hf__bytes status)
{
    hf__bytes error;
    char      text[100];

    while (hf__pb_next(&status, STATUS_ERRORS, &error))
        hf__report(&c->findings, HF_DANGER, "alarm",
                   "%s reports \"%s\"; no lock is granted until that is resolved; mend its cause, and run etcdctl "
                   "alarm disarm",
                   host, hf__name_show(error.at, error.len, text, sizeof text));
}

static void report_cluster(check *c, const char *host, hf__bytes status)
{
    int64_t cluster = hf__pb_int(hf__pb_bytes(status, RESPONSE_HEADER), HEADER_CLUSTER);

    if (c->cluster == 0)
        c->cluster = cluster;
    if (cluster != c->cluster)
        hf__report(&c->findings, HF_DANGER, "cluster",
                   "%s belongs to another cluster, with its own locks; list only one cluster in the URL", host);
}

/* The proxy lists itself as a member, without an id. */
static void check_proxy(check *c, const char *host, hf__etcd_channel *channel, hf__etcd_call *call)
{
    if (hf__etcd_channel_call(channel, HF__ETCD_METHOD("Cluster/MemberList"), call) != HF_OK ||
        hf__pb_int(hf__pb_bytes(call->reply, LIST_MEMBERS), MEMBER_ID) != 0)
        return;
    c->has_proxy = true;
    hf__report(&c->findings, HF_DANGER, "proxy",
               "%s is etcd's gRPC proxy, which cannot renew locks; list the members in the URL", host);
}

static void check_clock(check *c, const char *host, hf__etcd_channel *channel, int64_t until_us)
{
    if (hf__etcd_date(channel, until_us) == 0)
        hf__report(
            &c->findings, HF_NOTABLE, "clock",
            "%s does not tell its time over HTTP: after an election, marks and tokens last their whole time again",
            host);
}

/* Each host gets its own channel. Silent hosts share one server timeout, unless the cluster is far away. */
static void check_host(check *c, size_t index)
{
    hf__etcd_config config = *c->config;
    int64_t         timeout_ms = c->op->call.patience_ms;
    int64_t         first_ms =
        MAX(timeout_ms / (int64_t)config.host_count, hf__etcd_channel_round_trips_ms(&c->op->etcd->channel, 3));
    hf__etcd_call    call = {.deadline_us = hf__after_ms(hf__now_us(), first_ms),
                             .patience_ms = timeout_ms,
                             .extensions = HOST_REPLIES,
                             .err = c->op->call.err};
    hf__etcd_channel channel;
    char             host[80];

    config.hosts += index;
    config.host_count = 1;
    snprintf(host, sizeof host, "%s:%s", config.hosts->name, config.hosts->port);
    if (hf__etcd_channel_init(&channel, &config, timeout_ms, call.err) == HF_OK &&
        hf__etcd_channel_call(&channel, HF__ETCD_METHOD("Maintenance/Status"), &call) == HF_OK) {
        report_cluster(c, host, call.reply);
        report_version(c, host, call.reply);
        check_space(c, host, &channel, &call);
        report_alarms(c, host, call.reply);
        check_proxy(c, host, &channel, &call);
        check_clock(c, host, &channel, http_deadline_us(&channel));
    } else {
        hf__report(&c->findings, HF_NOTABLE, "member", "the version and the alarms of %s are unknown: %s", host,
                   call.err->text);
    }
    hf__etcd_channel_finish(&channel);
    hf__etcd_call_finish(&call);
}

/* This finds a proxy that passes the list of members on. */
static void check_keepalive(check *c)
{
    if (!c->has_proxy && hf__etcd_session_renew(c->op, true) != HF_OK)
        hf__report(&c->findings, HF_DANGER, "renewal",
                   "this client cannot renew locks; check that no gRPC proxy is in between: %s", c->op->call.err->text);
}

/* The first revision can be read only if the history was never compacted. */
static void check_compaction(check *c)
{
    hf__etcd_call *call = &c->op->call;

    hf__etcd_get_range(&call->request, HF__THEN,
                       &(hf__etcd_range){.prefix = c->config->folder, .limit = 1, .revision = 1});
    if (hf__etcd_commit(c->op) == HF_OK && hf__etcd_revision(call->reply) > LONG_HISTORY)
        hf__report(&c->findings, HF_NOTABLE, "compaction",
                   "%" PRId64
                   " revisions were never compacted, and each lock adds two; set --auto-compaction-retention",
                   hf__etcd_revision(call->reply));
}

static bool report_other_key(const hf__etcd_kv *kv, void *arg)
{
    check         *c = arg;
    const char    *slash = memrchr(kv->key.at, '/', kv->key.len);
    size_t         name_len = slash != NULL ? (size_t)(slash - kv->key.at) : 0;
    hf__etcd_entry entry;
    hf__bytes      name;
    char           key[90], parent[90];

    if (name_len <= strlen(c->config->folder) || hf__etcd_entry_read(&entry, kv, &name))
        return true;
    hf__report(&c->findings, HF_NOTABLE, "other keys",
               "\"%s\" is not a lock: Holdfast ignores it, but \"etcdctl lock %s\" waits until it is deleted",
               hf__name_show(kv->key.at, kv->key.len, key, sizeof key),
               hf__name_show(kv->key.at, name_len, parent, sizeof parent));
    return ++c->other_keys < OTHER_KEYS_SHOWN;
}

int hf__etcd_check(hf__etcd_op *op, hf_request *request)
{
    check c = {.op = op, .findings = hf__findings_of(request), .config = &op->etcd->config};
    int   status = check_members(&c);

    if (status != HF_OK)
        return status;
    check_session(&c);
    for (size_t i = 0; i < c.config->host_count; i++)
        check_host(&c, i);
    op->call.deadline_us = hf__after_ms(hf__now_us(), op->call.patience_ms); /* the hosts have had their own time */
    check_keepalive(&c);
    check_compaction(&c);
    op->call.extensions = 0; /* the folder may be huge, and its beginning is enough */
    if (hf__etcd_scan_run(op, &(hf__etcd_scan){.prefix = c.config->folder, .each = report_other_key, .arg = &c}) !=
        HF_OK)
        hf__report(&c.findings, HF_NOTABLE, "other keys", "the folder could not be read: %s", op->call.err->text);
    return HF_OK;
}
