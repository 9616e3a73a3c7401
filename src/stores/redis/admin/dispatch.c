/* SPDX-License-Identifier: MIT */
/*
 * Picks the nodes for an administrative request. In a cluster, a request for one name goes to the slot's owner, and
 * a listing of all names visits every master. A check examines the cluster as a whole and then each master.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/net/socket.h"
#include "stores/redis/admin/admin.h"
#include "stores/redis/routing/cluster.h"
#include "stores/redis/routing/single.h"

#define PAUSE_MS 20
#define TRIES_MIN 3 /* for one name, however far away the nodes are */

static int slot_of(const hf__admin *admin, int *slot)
{
    const hf_request       *request = admin->request;
    const hf__redis_config *config = admin->config;
    hf__buffer              key = {.bytes = NULL};

    if (!hf__layout_key(&key, config->prefix, strlen(config->prefix), request->name, request->name_len, true)) {
        hf__buffer_finish(&key);
        return hf__fail(&admin->request->err, HF_EEXHAUSTED, "out of memory for a command");
    }
    *slot = hf__slot_of(key.bytes, key.len);
    hf__buffer_finish(&key);
    return HF_OK;
}

/* Retries until a node has the slot and all of the lock's keys. ASK and TRYAGAIN are temporary. */
static int run_for_name(hf__admin *admin, hf__cluster *cluster)
{
    hf_request  *request = admin->request;
    int64_t      give_up_us = request->deadline_us; /* a redirection is a reply, and would move it forever */
    hf__redirect redirect;
    int          slot = 0, status = slot_of(admin, &slot);

    if (status != HF_OK)
        return status;
    admin->redirect = &redirect;
    admin->node = hf__cluster_node(cluster, slot);
    for (int tries = 1;; tries++) {
        hf__node *before = admin->node;
        redirect.type = HF__REDIRECT_NONE;
        status = request->verb == HF_VERB_BREAK ? hf__redis_break(admin) : hf__redis_list(admin);
        if (status == HF_OK || redirect.type == HF__REDIRECT_NONE)
            break;
        if (tries >= TRIES_MIN && hf__after_ms(hf__now_us(), PAUSE_MS) >= give_up_us) {
            status =
                hf__fail(&request->err, HF_EUNREACHABLE, "the Redis cluster did not serve the lock's slot in time");
            break;
        }
        admin->node = redirect.type == HF__REDIRECT_MOVED ? hf__cluster_follow(cluster, &redirect, before) : NULL;
        hf__cluster_unref(before);
        hf__socket_wait(-1, 0, hf__after_ms(hf__now_us(), 1 + hf__random_below(PAUSE_MS)));
        if (admin->node == NULL)
            admin->node = hf__cluster_node(cluster, slot);
    }
    hf__cluster_unref(admin->node);
    return status;
}

/* Finds a key suffix that hashes to one of the node's slots. */
static void find_trial(hf__cluster *cluster, const hf__node *node, char *text, size_t size)
{
    bool here = false;

    for (int i = 0; i < 1000 && !here; i++) {
        hf__node *owner;
        snprintf(text, size, ":check{%d}", i);
        owner = hf__cluster_node(cluster, hf__slot_of(text, strlen(text)));
        here = owner == node;
        hf__cluster_unref(owner);
    }
}

/* Checks the cluster and then each master. Only the first master reports its HF_FINE findings. */
static int check_masters(hf__admin *admin, hf__cluster *cluster, size_t uncovered)
{
    hf__findings findings = hf__findings_of(admin->request);
    char         address[300], trial[32];
    int          status;

    admin->trial = trial;
    admin->node = admin->nodes[0];
    status = hf__check_cluster(admin, &findings, admin->node_count, uncovered);
    for (size_t i = 0; i < admin->node_count && status == HF_OK && !findings.stopped; i++) {
        admin->node = admin->nodes[i];
        findings.label = hf__multiplexer_address(admin->node->mux, address, sizeof address);
        findings.brief = i > 0;
        find_trial(cluster, admin->node, trial, sizeof trial);
        status = hf__redis_check(admin, &findings);
    }
    return status;
}

static int run_on_masters(hf__admin *admin, hf__cluster *cluster)
{
    size_t uncovered;
    int    status;

    admin->nodes = calloc(HF__SLOTS_NODES_MAX, sizeof(hf__node *));
    if (admin->nodes == NULL)
        return hf__fail(&admin->request->err, HF_EEXHAUSTED, "out of memory for a command");
    admin->node_count = hf__cluster_masters(cluster, admin->nodes, HF__SLOTS_NODES_MAX, &uncovered);
    if (admin->node_count == 0)
        status = hf__fail(&admin->request->err, HF_EUNREACHABLE, "the Redis cluster has no master with slots");
    else
        status =
            admin->request->verb == HF_VERB_CHECK ? check_masters(admin, cluster, uncovered) : hf__redis_list(admin);
    for (size_t i = 0; i < admin->node_count; i++)
        hf__cluster_unref(admin->nodes[i]);
    free(admin->nodes);
    return status;
}

int hf__admin_run_cluster(hf__router *router, hf_request *request)
{
    hf__admin admin = {.config = router->config, .env = router->env, .request = request};
    int       status;

    router->ops->enter(router);
    if (request->name != NULL && request->verb != HF_VERB_CHECK)
        status = run_for_name(&admin, hf__cluster_of(router));
    else
        status = run_on_masters(&admin, hf__cluster_of(router));
    router->ops->exit(router);
    return status;
}

int hf__admin_run_single(hf__router *router, hf_request *request)
{
    hf__single *single = (hf__single *)router;
    hf__admin   admin = {.node = &single->node,
                         .sentinel = single->sentinel,
                         .config = router->config,
                         .env = router->env,
                         .request = request};

    if (request->verb == HF_VERB_LIST || request->verb == HF_VERB_LIST_MARKS)
        return hf__redis_list(&admin);
    if (request->verb == HF_VERB_BREAK)
        return hf__redis_break(&admin);
    hf__findings findings = hf__findings_of(request);
    return hf__redis_check(&admin, &findings);
}
