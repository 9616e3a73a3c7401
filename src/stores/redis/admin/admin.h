/* SPDX-License-Identifier: MIT */
/*
 * The administrative operations: list, break and check. Each runs a series of commands on the caller's thread,
 * inside drive() and with no lock held, so it can call the caller's callbacks between commands. Other clients wrote
 * the data that comes back: names, owners and notes are arbitrary bytes, and numbers may have any value. Each reply
 * moves the request's deadline to one server timeout from then (store.h, contract 25).
 */
#ifndef HF_REDIS_ADMIN_H
#define HF_REDIS_ADMIN_H

#include <stddef.h>

#include <holdfast/store.h>

#include "stores/redis/protocol/config.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/routing/node.h"
#include "stores/redis/routing/router.h"
#include "stores/redis/routing/slots.h"
#include "stores/shared/findings.h"
#include "stores/shared/listing.h"

typedef struct hf__admin {
    hf__node               *node;
    struct hf__sentinel    *sentinel; /* for check; NULL without Sentinels */
    const hf__redis_config *config;
    const hf_store_env     *env;
    hf_request             *request;

    /* Used in a cluster. Each pointer may be NULL. */
    hf__redirect *redirect; /* receives a redirection from the node */
    hf__node    **nodes;    /* the masters, when all names are listed or checked */
    size_t        node_count;
    const char   *trial; /* check: a key suffix that hashes to this node */
} hf__admin;

/* These return the request's status and write request->err. */
[[nodiscard]] int hf__redis_list(const hf__admin *admin); /* claims or marks */
[[nodiscard]] int hf__redis_break(const hf__admin *admin);
[[nodiscard]] int hf__redis_check(const hf__admin *admin, hf__findings *findings);

/* Run a request on the nodes that it concerns (dispatch.c). Each takes its own kind of router. */
[[nodiscard]] int hf__admin_run_single(hf__router *router, hf_request *request);
[[nodiscard]] int hf__admin_run_cluster(hf__router *router, hf_request *request);

/* Reports on the cluster as a whole. Fails only if the node does not reply. */
[[nodiscard]] int hf__check_cluster(const hf__admin *admin, hf__findings *findings, size_t masters, size_t uncovered);

/* ---- shared helpers (admin.c) ---- */

#define HF__ADMIN_KEYS 7

/* Appends the HF__ADMIN_KEYS keys of a lock, with the URL's prefix, in the order that the list and break scripts
 * expect. */
void hf__admin_keys(const hf__admin *admin, hf__buffer *text, const char *name, size_t len);

/* Appends the key of a name's mark. */
void hf__admin_mark_key(const hf__admin *admin, hf__buffer *text, const char *name, size_t len);
void hf__admin_tombstone_key(const hf__admin *admin, hf__buffer *text, const char *name, size_t len,
                             const hf_id *claim);

/* Sends `text`, frees it, and waits until the request's deadline. If `script` is not NULL, hf__resp_script() must
 * have started `text`. After a failure or an error reply it returns NULL and sets *status and request->err. */
redisReply *hf__admin_call(const hf__admin *admin, const hf__script *script, hf__buffer *text, int *status);

/* Like hf__admin_call(), but returns error replies too. */
redisReply *hf__admin_call_raw(const hf__admin *admin, const hf__script *script, hf__buffer *text, int *status);

/* Turns the result of hf__admin_call_raw() into that of hf__admin_call(). */
redisReply *hf__admin_fail_on_error(const hf__admin *admin, redisReply *reply, int *status);

/* Like hf__admin_call_raw(), for a command that consists of C strings. */
redisReply *hf__admin_command(const hf__admin *admin, const char *const words[], int *status);

/* Reports an error reply, or an unexpected one, as a finding. */
void hf__admin_report_refusal(const hf__admin *admin, hf__findings *findings, int severity, const char *topic,
                              const redisReply *reply);

/* ---- parsing the replies of list.lua and list_marks.lua (list_entry.c) ---- */

typedef struct hf__listed_name {
    const char *name;
    size_t      len;
    size_t      node; /* index into admin->nodes */
} hf__listed_name;

/* Adds the claims or marks of `count` names, which the reply has from its index `first` on. A reply may end early, so
 * *added is the number of names that it covers. Returns HF_OK, or HF_EREFUSED for an invalid reply. */
[[nodiscard]] int hf__list_add(const hf__admin *admin, const redisReply *reply, size_t first,
                               const hf__listed_name *names, size_t count, hf__listing *listing, size_t *added);

#endif
