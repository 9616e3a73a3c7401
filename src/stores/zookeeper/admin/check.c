/* SPDX-License-Identifier: MIT */
/* The check operation: reports on the session, the permissions and the ensemble, as far as a client can see them. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/shared/findings.h"
#include "stores/zookeeper/admin/admin.h"
#include "stores/zookeeper/admin/census.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/session_validity.h"

#define FOLDERS_MANY 10000 /* the servers remove this many containers a minute, by default */

typedef struct check_result {
    hf__zk_census census;
    int64_t       session_ms, validity_ms;
    size_t        servers;   /* in the ensemble's configuration; 0: unreadable */
    size_t        addresses; /* that the URL resolves to */
    int           root_rc;
    int32_t       folders; /* children of the root */
    int           create_rc, delete_rc;
} check_result;

static hf__zk_step on_config_read, on_probed;

static const char ensemble_node[] = "/zookeeper/config";

void hf__zk_check_start(hf__zk_op *op)
{
    const char *root = op->zk->config.root[0] != '\0' ? op->zk->config.root : "/";

    if (op->request == NULL) {
        hf__zk_op_done(op);
        return;
    }
    op->state = calloc(1, sizeof(check_result));
    op->free_state = free;
    if (op->state == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a check");
        return;
    }
    if (!hf__zk_batch(op, 2, on_config_read))
        return;
    hf__zk_get(op, ensemble_node, NULL);
    hf__zk_exists(op, root);
    hf__zk_batch_sent(op);
}

/* A standalone server's configuration lists no servers. */
static size_t count_servers(const char *data, size_t len)
{
    size_t count = 0;

    for (size_t i = 0; i + 7 < len; i++)
        count += memcmp(data + i, "server.", 7) == 0;
    return count > 0 ? count : 1;
}

/* If the root folder exists, tests whether this client may create and delete a node in it. */
static void on_config_read(hf__zk_op *op)
{
    check_result *result = op->state;
    char          path[1200];
    int           rc = hf__zk_batch_rc(op);

    if (hf__zk_is_lost(rc)) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    result->session_ms = op->zk->session_ms;
    result->validity_ms = hf__zk_validity_max_ms(op->zk);
    result->servers = op->calls[0].rc == ZOK ? count_servers(op->calls[0].data, op->calls[0].data_len) : 0;
    result->addresses = op->zk->hosts.count;
    result->root_rc = op->calls[1].rc;
    result->folders = op->calls[1].stat.children;
    result->create_rc = result->delete_rc = ZOK;
    if (result->root_rc != ZOK || !hf__zk_batch(op, 2, on_probed)) {
        if (result->root_rc != ZOK)
            hf__zk_op_ready(op);
        return;
    }
    snprintf(path, sizeof path, "%.1000s/holdfast-check-%016" PRIx64, op->zk->config.root, op->zk->session);
    hf__zk_create(op, path, NULL, 0, HF__ZK_EPHEMERAL_NODE);
    hf__zk_delete(op, path);
    hf__zk_batch_sent(op);
}

static void on_probed(hf__zk_op *op)
{
    check_result *result = op->state;
    int           rc = hf__zk_batch_rc(op);

    if (hf__zk_is_lost(rc)) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    result->create_rc = op->calls[0].rc;
    result->delete_rc = op->calls[1].rc;
    hf__zk_census_start(op);
}

static void report_permissions(const check_result *result, hf__findings *findings)
{
    if (result->root_rc == ZNONODE)
        hf__report(findings, HF_FINE, "rights",
                   "the root folder of the locks does not exist yet; the first lock creates it");
    else if (result->create_rc == ZQUOTAEXCEEDED)
        hf__report(findings, HF_DANGER, "quota",
                   "a hard quota on the root folder or one above it is used up, so no lock can be taken; raise it "
                   "(listquota and setquota in zkCli.sh), or remove nodes");
    else if (result->create_rc != ZOK || result->delete_rc != ZOK)
        hf__report(findings, HF_DANGER, "rights",
                   "this user cannot create or delete nodes in the root folder, so locks cannot work; grant create, "
                   "delete, read and write there");
    else
        hf__report(findings, HF_FINE, "rights", "this user can create and delete nodes in the root folder");
}

static void report_folders(const check_result *result, int layout, hf__findings *findings)
{
    if (result->folders <= FOLDERS_MANY)
        return;
    hf__report(findings, HF_NOTABLE, "folders", "the root folder has %" PRId32 " children; %s", result->folders,
               layout == HF__ZK_KAZOO
                   ? "in Kazoo's layout the folder of each name stays for ever, so remove those of past names"
                   : "if few of these names are in use, the servers remove empty containers too slowly: raise "
                     "znode.container.maxPerMinute");
}

void hf__zk_check_report(hf__zk_op *op, const hf_request *request)
{
    const check_result *result = op->state;
    hf__findings        findings = hf__findings_of(request);

    hf__report(&findings, HF_FINE, "session",
               "the session timeout is %" PRId64 " ms; a grant is valid for at most %" PRId64
               " ms without a renewal, and a dead holder's locks are freed when its session times out",
               result->session_ms, result->validity_ms);
    report_permissions(result, &findings);
    if (result->session_ms != op->zk->config.session_ms)
        hf__report(&findings, HF_NOTABLE, "session",
                   "the servers have changed the requested session timeout of %d ms; see minSessionTimeout and "
                   "maxSessionTimeout",
                   op->zk->config.session_ms);
    if (result->servers == 1)
        hf__report(&findings, HF_NOTABLE, "ensemble",
                   "only one server: no lock is granted while it is down, and its data has no replica");
    if (result->servers > 1 && op->zk->config.host_count == 1 && result->addresses < result->servers)
        hf__report(&findings, HF_NOTABLE, "hosts",
                   "the URL resolves to fewer servers than the ensemble has; list all of them, so that the client can "
                   "fail over");
    if (op->zk->config.digest == NULL)
        hf__report(&findings, HF_NOTABLE, "access",
                   "the URL has no user and password: any client that reaches the servers can change the nodes");
    report_folders(result, op->zk->config.rules.layout, &findings);
    hf__zk_census_report(&result->census, &findings, op->until_us);
}
