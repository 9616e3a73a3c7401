/* SPDX-License-Identifier: MIT */
/*
 * The Redis store between its files. Its verbs on claims (attempt, release, renew) are one script each: begin() puts
 * the command together in a verb object, the connection carries it, and the reply completes the request on whatever
 * thread reads it. list, break and check (look.h) are conversations inside drive().
 */
#ifndef HF_REDIS_OPERATION_H
#define HF_REDIS_OPERATION_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "stores/redis/locks/locks.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/routing/routed_command.h"

typedef struct hf__operation hf__operation;

/* Takes the answer: fills the request's status and verdict. No error of the server, and no NULL. */
typedef void hf__reply_handler(hf__operation *op, const redisReply *reply);

struct hf__operation {
    hf__routed_command routed;
    hf__redis         *store;
    hf_request        *request;

    hf__multiplexer    *wait_mux; /* NULL: it goes over the node's connection */
    struct hf__confirm *confirm;  /* NULL: the attempt need not be confirmed, or it is none */

    const hf__script  *script;
    hf__reply_handler *on_reply;
    hf__buffer         text;
    hf__buffer         eval; /* with the script's text, once the server has asked for it */
    const char        *name; /* the lock's, behind the URL's prefix */
    size_t             name_len;
    char               owner[HF__OWNER_TEXT];
    int64_t            sent_us;
    int64_t            seen;            /* attempt: hf__news_seen() before it was sent */
    bool               driven;          /* drive() frees it; else its completion */
    bool               send_source;     /* the script's text goes along at once */
    void (*compose)(hf__operation *op); /* puts its text together */
    char storage[];                     /* the command and the name, as long as they fit */
};

/* A verb for the request's claim, with `keys` keys of its name to come. NULL: no memory, and the request is over.
 * compose() may be called again, where the verb goes to another node; NULL: the text is put together beforehand. */
hf__operation *hf__operation_new(hf__redis *store, hf_request *request, hf__reply_handler *on_reply,
                                 void (*compose)(hf__operation *op), size_t keys);

/* request->not_after_us by the clock of the node to which it goes. */
int64_t hf__operation_not_after(const hf__operation *op);

/* Begins the command: hf__resp_script(), with the keys then to be added, and the arguments. */
void hf__operation_script(hf__operation *op, const hf__script *script, size_t keys, size_t args);

/* The keys of the name; hf__verb_dead: of the claim's tombstone; hf__verb_reader: of a reader's own. */
void hf__operation_lock_key(hf__operation *op);
void hf__operation_key(hf__operation *op, const char *prefix);
void hf__operation_channel(hf__operation *op, const char *word);
void hf__operation_suffix_key(hf__operation *op, const char *suffix);
void hf__operation_tombstone_key(hf__operation *op);
void hf__operation_reader_key(hf__operation *op);

/* "holdfast:<uuid>:<claim>" */
#define HF__TOKEN_TEXT 79
void hf__plain_token(const hf__redis *store, const hf_claim *claim, char token[HF__TOKEN_TEXT]);

/* Before it was sent: frees it. The request is still the caller's. */
void hf__operation_free(hf__operation *op);

/* Composes and sends it. From then on it belongs to its completion or to drive(). */
void hf__operation_send(hf__operation *op);

/* The end: the request is its owner's again. */
void hf__operation_complete(hf__operation *op);

/* verb->whole, when the script's text is wanted. */
void hf__operation_resend(hf__operation *op);

/* drive() of a request that was sent. */
void hf__operation_drive(hf_request *request);

/* How long a fence outlives its last use; 0: it is Redisson's counter, which stays. */
int64_t hf__redis_keep_ms(const hf__redis *store);

/* How long a place in a fair queue lives unrenewed. */
int64_t hf__redis_fair_entry_ms(const hf__redis *store, const hf_claim *claim);

/* hf__self_due(), where a client has such a key. */
hf__command *hf__redis_client_info_due(hf__redis *store, int64_t now_us, int64_t deadline_us);

#endif
