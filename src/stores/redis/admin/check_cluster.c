/* SPDX-License-Identifier: MIT */
/* Findings about a cluster as a whole. */
#include <stdlib.h>
#include <string.h>

#include "stores/redis/admin/check_parts.h"

/* Copies the value of a setting, or "" if it is unavailable. */
static void setting(const hf__admin *admin, const char *name, char *text, size_t size)
{
    int         status;
    redisReply *reply = hf__admin_command(admin, HF__WORDS("CONFIG", "GET", name), &status);

    text[0] = '\0';
    if (reply != NULL && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2 &&
        reply->element[1]->type == REDIS_REPLY_STRING && (size_t)reply->element[1]->len < size)
        memcpy(text, reply->element[1]->str, (size_t)reply->element[1]->len + 1);
    freeReplyObject(reply);
}

static void report_state(hf__findings *findings, const char *info, size_t masters, size_t uncovered)
{
    char state[32];
    bool ok = strcmp(hf__info_text(info, "cluster_state", state, sizeof state), "ok") == 0;

    hf__report(findings, ok ? HF_FINE : HF_DANGER, "cluster", "%zu masters, state %.30s%s", masters, state,
               ok ? ""
                  : ": as long as it is not ok, no lock can be taken, renewed or released; start the failed nodes");
    if (uncovered > 0)
        hf__report(
            findings, HF_DANGER, "slots",
            "%zu of %d slots have no node: locks in those slots cannot be used; start their node, or assign them",
            uncovered, HF__SLOTS);
    else
        hf__report(findings, HF_FINE, "slots", "all %d have a node", HF__SLOTS);
}

static void report_settings(hf__findings *findings, const hf__admin *admin)
{
    char timeout[32], full[16];
    long ms;

    setting(admin, "cluster-node-timeout", timeout, sizeof timeout);
    setting(admin, "cluster-require-full-coverage", full, sizeof full);
    ms = strtol(timeout, NULL, 10);
    if (ms > 0)
        hf__report(findings, HF_FINE, "failover",
                   "a master that is down for %ld ms (cluster-node-timeout) is replaced by a replica soon after; "
                   "leases shorter than that plus a few seconds expire during a failover",
                   ms);
    if (strcmp(full, "yes") == 0)
        hf__report(findings, HF_NOTABLE, "coverage",
                   "cluster-require-full-coverage: when one slot has no node, all locks become unavailable, not "
                   "only those in that slot");
    else if (strcmp(full, "no") == 0)
        hf__report(findings, HF_FINE, "coverage", "a slot without a node affects only the locks in that slot");
}

int hf__check_cluster(const hf__admin *admin, hf__findings *findings, size_t masters, size_t uncovered)
{
    int         status;
    redisReply *reply = hf__admin_command(admin, HF__WORDS("CLUSTER", "INFO"), &status);

    if (reply == NULL)
        return status;
    if (reply->type == REDIS_REPLY_STRING)
        report_state(findings, reply->str, masters, uncovered);
    else
        hf__admin_report_refusal(admin, findings, HF_NOTABLE, "cluster", reply);
    freeReplyObject(reply);
    report_settings(findings, admin);
    return HF_OK;
}
