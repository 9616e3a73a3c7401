/* SPDX-License-Identifier: MIT */
/* The state of an operation (operation.h), which it shares with its confirmation (confirm.h). */
#ifndef HF_REDIS_OPERATION_STATE_H
#define HF_REDIS_OPERATION_STATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "stores/redis/locks/locks.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/routing/routed_command.h"

typedef struct hf__operation hf__operation;

/* Sets the request's status and verdict from a reply, which is neither NULL nor an error. */
typedef void hf__reply_handler(hf__operation *op, const redisReply *reply);

struct hf__operation {
    hf__routed_command routed;
    hf__redis         *store;
    hf_request        *request;

    hf__multiplexer    *wait_mux; /* from the wait pool; NULL: use the node's multiplexer */
    struct hf__confirm *confirm;  /* NULL unless WAIT follows the command */
    bool                confirms; /* the command was composed for a confirmation */

    const hf__script  *script;
    hf__reply_handler *on_reply;
    hf__buffer         text;
    hf__buffer         eval; /* the command with the script's source, if needed */
    const char        *name; /* the lock's key, with the URL's prefix */
    size_t             name_len;
    char               owner[HF__OWNER_TEXT];
    int64_t            sent_us;
    int64_t            seen;        /* attempt: hf__listener_event_count() before sending */
    bool               driven;      /* drive() frees the operation; otherwise its completion does */
    bool               send_source; /* use EVAL from the start */
    bool               met_noscript;
    uint8_t            recounts;        /* how often a script has asked for a confirmation */
    bool               is_undo;         /* as in hf__command */
    void (*compose)(hf__operation *op); /* builds `text` */
    void (*on_refusal)(
        hf__operation *op); /* called if an error reply fails the request with HF_EREFUSED; may be NULL */
    char storage[];         /* initial space for the key and the command */
};

#endif
